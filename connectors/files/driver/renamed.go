package driver

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

func (r *reader) newSplit(f found) *split {
	s := &split{path: f.name, size: f.info.Size(), stamp: stampOf(f.info)}
	if _, here := r.disk.(local); here {
		s.listed = samefile.Number(f.info)
		s.id.Number = s.listed
	}
	return s
}

// idOf returns the file that has a name now, as far as that can be told.
func (r *reader) idOf(path string) samefile.ID {
	if _, here := r.disk.(local); !here {
		return samefile.ID{}
	}
	return samefile.Of(path)
}

// claim tells whether we may read a file: another subtask may have begun under a name that it had.
func (r *reader) claim(s *split) bool {
	if s.id.Born == 0 {
		s.id = r.idOf(s.path)
	}
	return r.claims.Take(s.id, samefile.Claim{Index: r.env.Index, Path: s.path})
}

// outdated reports whether a listed file has lost its name since the listing, so that its size
// is not that of the file with this name now. The next listing has it under its new name.
func (r *reader) outdated(f *split) bool {
	if r.watch == 0 || f.listed == 0 {
		return false
	}
	f.id = samefile.Of(f.path)
	if f.id.Born != 0 {
		return f.id.Number != f.listed
	}
	// Either the file system has no birth times, or there was no such file a moment ago.
	info, err := r.disk.Stat(f.path)
	return err != nil || samefile.Number(info) != f.listed || samefile.Of(f.path).Born != 0
}

// searches is how often a file is looked for before it counts as removed. A listing is not atomic, so it can miss a
// file that is renamed meanwhile.
const searches = 5

var errRenamed = errors.New("the file was renamed before it was opened")

// openSame opens v.path. It returns errRenamed if the split's file was renamed since find,
// so that another file, or none, has that name.
func (v *visit) openSame() (textfile.File, error) {
	file, err := v.disk.Open(v.path)
	v.mu.Lock()
	id := v.split.id
	v.mu.Unlock()
	opened, isLocal := file.(*os.File)
	other := err == nil && isLocal && samefile.OfOpen(opened) != id
	if id.Born == 0 || !other && !errors.Is(err, fs.ErrNotExist) {
		return file, err
	}
	missing := true
	for range searches {
		missing = missing && v.find(v.split) == v.path && samefile.Of(v.path) != id
	}
	if missing {
		return file, err // it was replaced or removed
	}
	if other {
		if err := file.Close(); err != nil {
			return nil, err
		}
	}
	return nil, errRenamed
}

// names returns the name that the file of each state has now, or "" if it is gone and the file of another state has its
// name. Two states can have the same name, if one subtask had noticed a rename and the other had not. It also tells
// which subtask reads the files: that goes by the old name.
func (r *reader) names(states []dataflow.SplitState) []string {
	names, missing, taken := make([]string, len(states)), map[samefile.ID]int{}, map[string]bool{}
	for n, st := range states {
		names[n] = st.Split
		var p position
		if json.Unmarshal(st.Position, &p) != nil || p.id() == (samefile.ID{}) {
			continue
		}
		for i := range r.env.Parallelism {
			if spi.OwnsSplit(st.Split, 0, i, r.env.Parallelism) {
				r.claims.Take(p.id(), samefile.Claim{Index: i, Path: st.Split})
			}
		}
		if r.idOf(st.Split) == p.id() {
			taken[st.Split] = true
		} else {
			missing[p.id()] = n
		}
	}
	if len(missing) == 0 {
		return names
	}
	files, err := r.disk.Find(r.path)
	if err != nil {
		return names // list tells it
	}
	for _, f := range files {
		id := r.idOf(f.name)
		if n, ok := missing[id]; ok && r.wanted(f) {
			names[n], taken[f.name] = f.name, true
			delete(missing, id)
		}
	}
	for _, n := range missing {
		if taken[names[n]] {
			names[n] = ""
		}
	}
	return names
}

func (p position) id() samefile.ID { return samefile.ID{Number: p.File, Born: p.Born} }

// follow gives our files the names that they have now. The caller holds mu.
func (r *reader) follow(found []*split) {
	var ours map[samefile.ID]*split
	to := map[*split]string{}
	var without []*split // whose names others have
	for _, f := range found {
		if s := r.known[f.path]; f.id.Number == 0 || s != nil && (s.id.Number == f.id.Number || s.id == samefile.ID{}) {
			continue
		}
		if ours == nil {
			ours = map[samefile.ID]*split{}
			for _, s := range r.splits {
				if !s.gone {
					ours[s.id] = s
				}
			}
		}
		f.id = samefile.Of(f.path)
		switch s := ours[f.id]; {
		case f.id.Born == 0:
		case s == nil && r.known[f.path] != nil && !r.claim(f):
			without = append(without, r.known[f.path])
		case s != nil && s.path != f.path && samefile.Of(s.path) != f.id: // else it has two names
			to[s] = f.path
		}
	}
	for s := range maps.Clone(to) {
		if old := r.known[to[s]]; old != nil && to[old] == "" {
			without = append(without, old)
		}
	}
	for ; len(without) > 0; without = without[1:] { // found may be older than their new names
		s := without[0]
		path := r.whereIs(s.id)
		if path == "" {
			r.lose(s)
			continue
		}
		if to[s] = path; r.known[path] != nil && to[r.known[path]] == "" {
			without = append(without, r.known[path])
		}
	}
	if len(to) == 0 {
		return
	}
	for s := range to {
		if r.known[s.path] == s {
			delete(r.known, s.path)
		}
	}
	r.ids = slices.Clone(r.ids)
	r.version++
	for s, path := range to {
		s.path, r.known[path], r.ids[s.at] = path, s, path
		r.claim(s)
	}
	for _, s := range r.splits { // one may have been found under a name that it had no more
		if !s.gone && !s.lost && r.known[s.path] == nil {
			r.known[s.path] = s
		}
	}
}

// whereIs returns the name that a file has now, "" without.
func (r *reader) whereIs(id samefile.ID) string {
	for range searches {
		files, err := r.disk.Find(r.path)
		if err != nil {
			return "" // whoever opens the file tells it
		}
		for _, f := range files {
			if samefile.Number(f.info) == id.Number && r.wanted(f) && samefile.Of(f.name) == id {
				return f.name
			}
		}
	}
	return ""
}

// lose lets go of a file whose name another one took. The caller holds mu.
func (r *reader) lose(s *split) {
	if s.lost = true; !s.done || s.queued {
		r.env.Log.Warn("files source: a file took the name of another before all of that was read", "path", s.path)
		r.env.Count(filesdecl.SkippedFiles, 1)
	} else {
		s.gone = true
	}
	delete(r.known, s.path)
}

// find looks whether a file that is not where it was has another name, and returns the name that it has; "" if
// another one took that.
func (r *reader) find(s *split) string {
	r.mu.Lock()
	path, id := s.path, s.id
	r.mu.Unlock()
	if id == (samefile.ID{}) || samefile.Of(path) == id {
		return path
	}
	files, err := r.disk.Find(r.path)
	var found []*split
	for _, f := range files {
		if r.wanted(f) {
			found = append(found, r.newSplit(f))
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil { // else whoever opens the file tells it
		r.follow(found)
	}
	if s.lost {
		s.queued = false
		return ""
	}
	return s.path
}

// replaced tells whether another file than id is known to have a name now.
func (r *reader) replaced(path string, id samefile.ID) bool {
	if id.Born == 0 {
		return false
	}
	now := r.idOf(path)
	return now.Born != 0 && now != id
}
