package web

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/history"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
)

// A runHistory finds the runs of DAGs, whether the Raft state still has them or they are archived.
type runHistory struct{ c *node.Cluster }

func (h runHistory) archive() *archive.Archive { return h.c.Schedules().Archive() }

// look shows a DAG with its runs, the newest first. An archived run comes without its *book.Run.
func (h runHistory) look(ctx context.Context, name string, f func(*book.State, iter.Seq2[archive.Ref, *book.Run]) error) error {
	archived := false
	if err := dagAPI(h).look(name, func(_ *book.State, d *book.DAG) error { archived = d.Archived; return nil }); err != nil {
		return err
	}
	if archived {
		if err := h.archive().Load(ctx); err != nil {
			return api.Wrap(api.Internal, err)
		}
	}
	return dagAPI(h).look(name, func(s *book.State, d *book.DAG) error {
		var older []archive.Ref
		if d.Archived {
			older, _ = h.archive().Runs(archive.Folder(name, d))
		}
		return f(s, mergeRuns(s, name, older))
	})
}

func mergeRuns(s *book.State, name string, archived []archive.Ref) iter.Seq2[archive.Ref, *book.Run] {
	return func(yield func(archive.Ref, *book.Run) bool) {
		until := func(ref *archive.Ref) bool {
			for ; len(archived) > 0 && (ref == nil || archive.NewestFirst(archived[0], *ref) < 0); archived = archived[1:] {
				if s.Runs[book.Key(name, archived[0].ID)] == nil && !yield(archived[0], nil) {
					return false
				}
			}
			return true
		}
		for _, run := range s.Of(name) {
			values := runner.Values(s, run)
			ref := archive.RefOf(s, run, values.Day())
			if !until(&ref) || !yield(ref, run) {
				return
			}
		}
		until(nil)
	}
}

// viewRuns returns views of up to limit runs of a DAG, the newest first. They begin behind the run with the id
// before, if that is given. next is the value of before for the runs that follow, or "" if none does.
func viewRuns[V any](ctx context.Context, h runHistory, name, before string, limit int, view func(*book.State, *book.Run) V) (views []V, next string, err error) {
	var places []*V // nil for an archived run
	var archived []archive.Ref
	err = h.look(ctx, name, func(s *book.State, runs iter.Seq2[archive.Ref, *book.Run]) error {
		begun, last := before == "", ""
		for ref, run := range runs {
			switch {
			case !begun:
				begun = ref.ID == before
			case len(places) == limit:
				next = last
				return nil
			case run == nil:
				places, archived = append(places, nil), append(archived, ref)
			default:
				v := view(s, run)
				places = append(places, &v)
			}
			last = ref.ID
		}
		if !begun {
			return noRun(name, before)
		}
		return nil
	})
	if err != nil {
		return nil, "", err
	}
	var records []*archive.Record
	if len(archived) > 0 {
		if records, err = h.archive().ReadAll(ctx, archived); err != nil {
			return nil, "", api.Wrap(api.Internal, err)
		}
	}
	views = []V{}
	for _, v := range places {
		if v != nil {
			views = append(views, *v)
			continue
		}
		if r := records[0]; r != nil {
			views = append(views, view(r.State(), r.Run))
		}
		records = records[1:]
	}
	return views, next, nil
}

func noRun(dag, id string) error {
	return api.Errorf(api.NotFound, "%s has no run %q: weir dag runs %s shows its runs", dag, id, dag)
}

// find shows the run that a request names. For an archived run, f gets a state with only that run, and what
// returns it to the Raft state.
func (h runHistory) find(r *http.Request, f func(*book.State, *book.Run, *book.Restore) error) error {
	return h.findRun(r.Context(), r.PathValue("dag"), r.PathValue("run"), f)
}

func (h runHistory) findRun(ctx context.Context, name, id string, f func(*book.State, *book.Run, *book.Restore) error) error {
	found := false
	err := dagAPI(h).look(name, func(s *book.State, _ *book.DAG) error { // which needs no store
		run := s.Runs[book.Key(name, id)]
		if all := s.Of(name); id == "last" && len(all) > 0 {
			run = all[0]
		}
		if found = run != nil; found {
			return f(s, run, nil)
		}
		return nil
	})
	if found || err != nil {
		return err
	}
	var ref archive.Ref
	var restore book.Restore
	err = h.look(ctx, name, func(s *book.State, runs iter.Seq2[archive.Ref, *book.Run]) (err error) {
		if ref, err = pickRun(name, id, runs); err != nil {
			return err
		}
		run := s.Runs[book.Key(name, ref.ID)]
		if found, restore.Instance = run != nil, s.DAGs[name].Instance; found {
			return f(s, run, nil)
		}
		return nil
	})
	if found || err != nil {
		return err
	}
	record, err := h.archive().Read(ctx, ref)
	if errors.Is(err, objstore.ErrNotFound) {
		return noRun(name, id)
	}
	if err != nil {
		return api.Wrap(api.Internal, err)
	}
	restore.Run = record.Run
	return f(record.State(), record.Run, &restore)
}

// pickRun chooses a run by its id, Airflow's run id, its day or the beginning of its id. A day or a manual run's id that
// has no run is not taken for the beginning of another run's id.
func pickRun(dag, id string, runs iter.Seq2[archive.Ref, *book.Run]) (archive.Ref, error) {
	_, notDay := time.Parse(time.DateOnly, id)
	partial := notDay != nil && !strings.HasPrefix(id, "manual-") && !strings.HasPrefix(id, "asset-")
	hash := archive.HashRunID(id)
	var fit []archive.Ref
	for ref := range runs {
		if ref.ID == id || ref.RunIDHash == hash {
			return ref, nil
		}
		if ref.Day == id || partial && strings.HasPrefix(ref.ID, id) {
			fit = append(fit, ref)
		}
	}
	switch len(fit) {
	case 0:
		return archive.Ref{}, noRun(dag, id)
	case 1:
		return fit[0], nil
	}
	return archive.Ref{}, api.Errorf(api.InvalidRequest, "%q may be run %s or %s of %s: name one", id, fit[0].ID, fit[1].ID, dag)
}

// events returns what happened in the archived runs that ended last after a time. of is a name as
// history.Newest takes it.
func (h runHistory) events(ctx context.Context, of string, after time.Time, limit int) (events []api.Event, err error) {
	var names []string
	h.c.Book().Look(func(s *book.State) {
		dag, _, _ := strings.Cut(of, "/")
		for name, d := range s.DAGs {
			if d.Archived && (of == "" || name == dag) {
				names = append(names, name)
			}
		}
	})
	var refs []archive.Ref
	for _, name := range names {
		err := h.look(ctx, name, func(_ *book.State, runs iter.Seq2[archive.Ref, *book.Run]) error {
			for ref, run := range runs {
				if run == nil && time.UnixMicro(ref.Ended).After(after) {
					refs = append(refs, ref)
				}
			}
			return nil
		})
		if err != nil && !errors.Is(err, api.NotFound) {
			return nil, err
		}
	}
	if len(refs) == 0 {
		return nil, nil
	}
	slices.SortFunc(refs, func(a, b archive.Ref) int { return cmp.Compare(b.Ended, a.Ended) })
	records, err := h.archive().ReadAll(ctx, refs[:min(len(refs), limit)])
	for _, r := range records {
		if r != nil {
			events = append(events, history.Runs(r.State())...)
		}
	}
	return events, err
}
