package driver

// Each entry of a listing is read, excluded by an option, known to have no records, or reported as skipped.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/glob"
	"github.com/weirstream/weir/internal/landing"
)

const (
	subfolder    landing.SkipReason = "it is a subfolder: end the path with /** to read subfolders too"
	notRegular   landing.SkipReason = "it is a broken link, a special file or not accessible: replace or remove it"
	unopenable   landing.SkipReason = "it is listed but cannot be opened: check its name and its permissions"
	removedEarly landing.SkipReason = "it was removed or renamed before its end was read: leave files in place longer"
	unknownLine  landing.SkipReason = "this line of the listing has an unknown format: enable MLSD on the server"
)

// How many skipped entries of one listing are named. All are counted.
const (
	maxNoted  = 3
	maxLogged = 100
)

// A skip is a file or a folder that is not read.
type skip struct {
	why    landing.SkipReason
	folder bool
	upload stamp // set if it is probably about to be renamed
}

// A skipList has the skips of one listing by path.
type skipList map[string]skip

func (l skipList) addFolder(name string, err error) {
	why := landing.SkipReason(fmt.Sprintf("%v: check its permissions", err))
	switch {
	case path.Base(name) == pendingFolder, landing.IsBookkeeping(name):
		return
	case errors.Is(err, glob.ErrHidden):
		why = landing.HiddenFolder
	case errors.Is(err, glob.ErrLink):
		why = landing.SkipReason(fmt.Sprintf("%v: name its target in the path", err))
	}
	l[name] = skip{why: why, folder: true}
}

func (l skipList) describe(name string) string {
	return fmt.Sprintf("%q is skipped, because %s", name, l[name].why)
}

// search returns the files to read, sorted and with their sizes, and adds the others to skipped.
func (r *reader) search(ctx context.Context, skipped skipList) (out []*split, err error) {
	store, inStore := r.disk.(*objects)
	if inStore && r.ctx == nil { // the reader is being opened, so Close cannot interrupt it
		defer context.AfterFunc(ctx, store.cancel)()
	}
	files, err := r.disk.Search(r.path, skipped)
	if errors.Is(err, path.ErrBadPattern) || errors.Is(err, filepath.ErrBadPattern) {
		return nil, fmt.Errorf("%s: option \"path\" is %q: %w", sourceWho, r.path, err)
	}
	if err == nil && len(files) == 0 && !inStore && !glob.HasWildcard(r.path) {
		if _, err = r.disk.Stat(r.path); r.mayBeEmpty && errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w%s", sourceWho, err, cure(err))
	}
	for _, f := range files {
		marker := inStore && f.info.Size() == 0 && (r.content != wholeFormat || landing.IsBookkeeping(f.name))
		if !marker && r.admit(f, skipped) {
			out = append(out, r.newSplit(f))
		}
	}
	noun, missing := "object", ""
	if !inStore {
		noun, missing = "file", r.missing(out)
	}
	if missing != "" && r.watch > 0 {
		r.Say(fmt.Sprintf("the folder %s does not exist: correct the path, or create it", missing))
	} else {
		r.Here()
	}
	if len(out) > 0 || r.watch > 0 || len(r.known) > 0 || r.mayBeEmpty {
		return out, nil
	}
	advice := fmt.Sprintf("correct the path, or set watch to wait for %ss", noun)
	if len(skipped) > 0 {
		advice = skipped.describe(slices.Min(slices.Collect(maps.Keys(skipped))))
	}
	return nil, fmt.Errorf("%s: no %s matches %q: %s", sourceWho, noun, r.pattern, advice)
}

// wanted reports whether the source reads a file.
func (r *reader) wanted(f found) bool { return r.admit(f, skipList{}) }

// admit is wanted, and adds the entry to skipped if the user may miss its records.
func (r *reader) admit(f found, skipped skipList) bool {
	name, hidden := f.info.Name(), r.hiddenFolder(f.name)
	processed := r.moved != "" && path.Dir(f.name) == path.Clean(r.moved) ||
		r.over != "" && strings.HasSuffix(f.name, r.over)
	switch {
	case f.info.IsDir() && (strings.Contains(r.path, glob.Deep) || f.name == r.moved || f.name == r.pattern):
	case processed, !f.info.IsDir() && !r.named(f.name):
	case hidden != "":
		skipped.addFolder(hidden, glob.ErrHidden)
	case f.info.IsDir() && glob.Hidden(name):
		skipped.addFolder(f.name, glob.ErrHidden)
	case f.info.IsDir():
		skipped[f.name] = skip{why: subfolder, folder: true}
	case glob.Hidden(name) && (f.info.Size() == 0 || landing.IsBookkeeping(name)), strings.HasPrefix(name, asidePrefix):
	case strings.HasPrefix(name, "."):
		skipped[f.name] = skip{why: landing.HiddenName, upload: stampOf(f.info)}
	case glob.Hidden(name):
		skipped[f.name] = skip{why: landing.HiddenName}
	case landing.IsUpload(name, r.path):
		skipped[f.name] = skip{why: landing.UploadName, upload: stampOf(f.info)}
	case !f.info.Mode().IsRegular():
		skipped[f.name] = skip{why: notRegular}
	default:
		return true
	}
	return false
}

// hiddenFolder returns the folder of uncommitted files, such as Spark's _temporary, in which a file is, or "".
func (r *reader) hiddenFolder(name string) string {
	base := baseOf(r.disk)
	folder := glob.HiddenFolder(strings.TrimPrefix(r.pattern, base), strings.TrimPrefix(name, base))
	if folder == "" {
		return ""
	}
	return base + folder
}

// listings is what the goroutine that lists remembers of the previous listing.
type listings struct {
	reported skipList            // nil before the first one
	uploads  map[string]sighting // the files with temporary names
}

// A sighting says since when a file has had a stamp.
type sighting struct {
	stamp stamp
	since time.Duration
}

// temporaryExtensions are common during an upload, but finished files can have them too.
var temporaryExtensions = []string{".tmp", ".temp", ".part", ".partial", ".inprogress", ".uploading"}

// list returns the files that are ready to be read, and reports the skipped entries that are new.
func (r *reader) list(ctx context.Context) ([]*split, error) {
	skipped := skipList{}
	files, err := r.search(ctx, skipped)
	if err != nil {
		return nil, err
	}
	uploads := map[string]sighting{}
	active := func(name string, now stamp) bool {
		seen, ok := r.listings.uploads[name]
		if !ok || seen.stamp != now {
			seen = sighting{now, r.clock.Monotonic()}
		}
		uploads[name] = seen
		return r.clock.Monotonic()-seen.since < uploaded
	}
	if r.watch > 0 && !r.repeats && baseOf(r.disk) != "" { // there, a renamed file would be read again
		files = slices.DeleteFunc(files, func(f *split) bool {
			ext := path.Ext(f.path)
			return slices.Contains(temporaryExtensions, ext) && !strings.HasSuffix(r.path, ext) && active(f.path, f.stamp)
		})
	}
	opening := r.listings.reported == nil
	var news []string
	for name, s := range skipped {
		switch _, reported := r.listings.reported[name]; {
		case reported:
		case !opening && s.upload != (stamp{}) && active(name, s.upload):
			delete(skipped, name)
		default:
			news = append(news, name)
		}
	}
	r.listings = listings{skipped, uploads}
	if r.env.Index == 0 { // every subtask has the same listing
		r.reportSkips(skipped, news, opening)
	}
	return files, nil
}

// reportSkips counts and logs some entries. While the reader opens, they also become notes of the job.
func (r *reader) reportSkips(all skipList, names []string, opening bool) {
	slices.Sort(names)
	notes := opening && r.env.Note != nil
	for i, name := range names {
		if all[name].folder {
			r.env.Count(filesdecl.SkippedFolders, 1)
		} else {
			r.env.Count(filesdecl.SkippedFiles, 1)
		}
		if i < maxLogged {
			r.env.Log.Warn("files source: a file or folder is skipped", "path", name, "reason", string(all[name].why))
		}
		if i < maxNoted && notes {
			r.env.Note(all.describe(name))
		}
	}
	if len(names) > maxNoted && notes {
		r.env.Note(fmt.Sprintf("%d files and folders are skipped in all: see the job's log", len(names)))
	}
}

// reportSkip counts and logs a file that this subtask cannot read to its end.
func (r *reader) reportSkip(name string, why landing.SkipReason) {
	r.reportSkips(skipList{name: {why: why}}, []string{name}, false)
}

// failedOpens counts how often a file with one stamp was listed and then not found.
type failedOpens struct {
	stamp stamp
	count int
}

// noteUnopened reports a file that is missing for the second time. Once, it may just have been removed. The caller
// holds mu.
func (r *reader) noteUnopened(s *split) {
	failed := r.unopened[s.path]
	if failed.stamp != s.stamp {
		failed = failedOpens{stamp: s.stamp}
	}
	failed.count++
	r.unopened[s.path] = failed
	if failed.count == 2 {
		r.reportSkip(s.path, unopenable)
	}
}

// noteUnlisted handles the files that a listing no longer has. The caller holds mu.
func (r *reader) noteUnlisted(files []*split) {
	listed := make(map[string]bool, len(files))
	for _, f := range files {
		listed[f.path] = true
	}
	maps.DeleteFunc(r.unopened, func(name string, _ failedOpens) bool { return !listed[name] })
	for name, s := range r.known {
		if !s.pending || s.vanished || listed[name] {
			continue
		}
		if _, delayed := r.listings.uploads[name]; !delayed {
			s.vanished = true
			r.reportSkip(name, removedEarly)
		}
	}
}
