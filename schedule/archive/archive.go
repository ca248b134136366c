package archive

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// Options configures an Archive. Store is required, and other zero fields mean their defaults.
type Options struct {
	Store  objstore.Store
	Age    time.Duration                               // for which a run is kept after it has ended; 90 days
	Bytes  int64                                       // of all archived runs with their logs; 10 GiB
	Delete func(ctx context.Context, key string) error // fails once this job manager no longer leads; Store.Delete
	Log    *slog.Logger                                // discards
}

// An Archive is the run history as one leader sees it. A run that is also in the Raft state, because it
// was cleared or its removal from there was not committed, is out of date here.
type Archive struct {
	opts    Options
	loading sync.Mutex

	mu       sync.Mutex
	runs     map[string][]Ref // by Folder, the newest first; nil before Load; the slices never change
	replaced []Ref            // by newer copies of the same run, and yet to be deleted
}

// New returns an Archive that has not read the store yet.
func New(o Options) *Archive {
	o.Age = cmp.Or(o.Age, 90*24*time.Hour)
	o.Bytes = cmp.Or(o.Bytes, 10<<30)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.Delete == nil {
		o.Delete = o.Store.Delete
	}
	return &Archive{opts: o}
}

// Age returns for how long runs are kept.
func (a *Archive) Age() time.Duration { return a.opts.Age }

// Load builds the index, unless that is done.
func (a *Archive) Load(ctx context.Context) error {
	a.loading.Lock()
	defer a.loading.Unlock()
	if _, loaded := a.Runs(""); loaded {
		return nil
	}
	return a.read(ctx)
}

// Reload adds the runs to the index that another cluster has archived since it was built.
func (a *Archive) Reload(ctx context.Context) error {
	a.loading.Lock()
	defer a.loading.Unlock()
	return a.read(ctx)
}

func (a *Archive) read(ctx context.Context) error {
	var all []Ref
	for info, err := range objstore.All(ctx, a.opts.Store, RunFolders, "") {
		if err != nil {
			return fmt.Errorf("run history: %w", err)
		}
		ref, err := parseKey(info.Key)
		if err != nil {
			a.opts.Log.Warn("an object in the run history is left alone", "err", err)
			continue
		}
		all = append(all, ref)
	}
	a.index(all)
	return nil
}

// index adds runs to the index. Of two copies of one run, the one that ended later counts.
func (a *Archive) index(added []Ref) {
	byDAG := map[string][]Ref{}
	for _, r := range added {
		byDAG[r.DAG] = append(byDAG[r.DAG], r)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.runs == nil {
		a.runs = map[string][]Ref{}
	}
	for dag, refs := range byDAG {
		newest := make(map[string]Ref, len(refs))
		keep := func(r Ref) {
			other, twice := newest[r.ID]
			if twice && cmp.Or(cmp.Compare(other.Instance, r.Instance), cmp.Compare(other.Ended, r.Ended)) > 0 {
				r, other = other, r
			}
			if twice && other != r {
				a.replaced = append(a.replaced, other)
			}
			newest[r.ID] = r
		}
		for _, r := range refs {
			keep(r)
		}
		all := make([]Ref, 0, len(a.runs[dag])+len(refs))
		for _, r := range a.runs[dag] {
			if _, again := newest[r.ID]; again {
				keep(r)
			} else {
				all = append(all, r)
			}
		}
		for _, r := range newest {
			all = append(all, r)
		}
		slices.SortFunc(all, NewestFirst)
		a.runs[dag] = all
	}
}

// Runs returns the archived runs of a Folder, the newest first. The caller must not change them.
// It does no I/O, and reports false until Load has succeeded.
func (a *Archive) Runs(folder string) (_ []Ref, loaded bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.runs[folder], a.runs != nil
}

// LogFolders returns the folders that have the logs of archived runs.
func (a *Archive) LogFolders(ctx context.Context) (map[string]bool, error) {
	if err := a.Load(ctx); err != nil {
		return nil, err
	}
	folders := map[string]bool{}
	for _, r := range a.all() {
		folders[r.Logs()] = true
	}
	return folders, nil
}

func (a *Archive) all() (all []Ref) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, refs := range a.runs {
		all = append(all, refs...)
	}
	return all
}

// A Record is a run with the definition that it ran with.
type Record struct {
	Version    int           `json:"version"`
	Run        *book.Run     `json:"run"`
	Definition *schedule.DAG `json:"definition"`
}

const recordVersion = 1

// State returns a state that has only this run, for code that shows runs.
func (r *Record) State() *book.State {
	return &book.State{Definitions: map[string]*schedule.DAG{r.Run.Definition: r.Definition}, Runs: map[string]*book.Run{r.Run.Key(): r.Run}}
}

// A Copy is a run that is ready to be archived. It shares nothing with the state.
type Copy struct {
	ref  Ref
	json []byte
}

// RefOf describes a run of the state, whose day the caller knows.
func RefOf(s *book.State, run *book.Run, day string) Ref {
	ref := Ref{DAG: Folder(run.DAG, s.DAGs[run.DAG]), ID: run.ID, Instance: run.Instance, Day: day, Phase: run.Phase, End: run.End, Began: run.Began, Ended: run.Ended}
	if id := run.Identity; id != nil {
		ref.RunIDHash, ref.Logical = HashRunID(id.RunID), id.LogicalDate.UnixMicro()
	}
	return ref
}

// CopyOf copies an ended run of the state.
func CopyOf(s *book.State, run *book.Run, day string) Copy {
	def := *s.Definitions[run.Definition]
	def.Files = nil // a run that is cleared takes the newest definition
	b, err := json.Marshal(Record{Version: recordVersion, Run: run, Definition: &def})
	if err != nil {
		panic(err) // the state is kept as JSON
	}
	return Copy{RefOf(s, run, day), b}
}

// Add writes runs to the store. When it returns nil, the state may forget them.
func (a *Archive) Add(ctx context.Context, runs []Copy) error {
	if err := a.Load(ctx); err != nil {
		return err
	}
	refs := make([]Ref, len(runs))
	err := parallel(len(runs), func(i int) (err error) {
		refs[i], err = a.write(ctx, runs[i])
		return err
	})
	if err != nil {
		return fmt.Errorf("run history: %w", err)
	}
	a.index(refs)
	return nil
}

func (a *Archive) write(ctx context.Context, c Copy) (Ref, error) {
	var body bytes.Buffer
	z := gzip.NewWriter(&body)
	if _, err := z.Write(c.json); err != nil {
		return Ref{}, err
	}
	if err := z.Close(); err != nil {
		return Ref{}, err
	}
	c.ref.Bytes = int64(body.Len())
	for info, err := range objstore.All(ctx, a.opts.Store, c.ref.Logs(), "") {
		if err != nil {
			return Ref{}, err
		}
		c.ref.Bytes += info.Size
	}
	return c.ref, objstore.PutBytes(ctx, a.opts.Store, c.ref.key(), body.Bytes())
}

// Read returns an archived run. The error wraps objstore.ErrNotFound if it has just expired.
func (a *Archive) Read(ctx context.Context, ref Ref) (*Record, error) {
	b, err := objstore.ReadAll(ctx, a.opts.Store, ref.key())
	if err != nil {
		return nil, fmt.Errorf("run history: %w", err)
	}
	var r Record
	z, err := gzip.NewReader(bytes.NewReader(b))
	if err == nil {
		err = json.NewDecoder(z).Decode(&r)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("run history: object %s is damaged: %w", ref.key(), err)
	case r.Version != recordVersion || r.Run == nil || r.Definition == nil:
		return nil, fmt.Errorf("run history: object %s has version %d, and this weir reads %d: use a newer weir", ref.key(), r.Version, recordVersion)
	}
	return &r, nil
}

// ReadAll is Read for many runs. Those that have just expired are nil.
func (a *Archive) ReadAll(ctx context.Context, refs []Ref) ([]*Record, error) {
	all := make([]*Record, len(refs))
	return all, parallel(len(refs), func(i int) (err error) {
		if all[i], err = a.Read(ctx, refs[i]); errors.Is(err, objstore.ErrNotFound) {
			return nil
		}
		return err
	})
}

// parallel calls f for each number below n, a few at a time, and returns the first error.
func parallel(n int, f func(i int) error) error {
	const atOnce = 16
	errs := make([]error, atOnce)
	var wg sync.WaitGroup
	for w := range min(n, atOnce) {
		wg.Go(func() {
			for i := w; i < n && errs[w] == nil; i += atOnce {
				errs[w] = f(i)
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}
