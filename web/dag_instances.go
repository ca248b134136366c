package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
)

// maxInstanceBytes is roughly the largest response of the operation Instances.
const maxInstanceBytes = 64 << 20

// An instanceSearch answers one InstanceQuery.
type instanceSearch struct {
	api.InstanceQuery
	ids, hashes, tasks map[string]bool
	dates              map[int64]bool
	days               map[string]bool // that the logical dates have in any time zone

	found []api.RunInstances
	bytes int
}

func newInstanceSearch(q api.InstanceQuery) (*instanceSearch, error) {
	if q.Limit < 0 || max(len(q.RunIDs), len(q.LogicalDates), len(q.States)) > api.MaxRuns {
		return nil, api.Errorf(api.InvalidRequest, "a query needs a limit that is not negative, and may name %d runs", api.MaxRuns)
	}
	for _, state := range q.States {
		if !slices.Contains([]string{"queued", "running", "success", "failed"}, state) {
			return nil, api.Errorf(api.InvalidRequest, "a run has no state %.40q: want queued, running, success or failed", state)
		}
	}
	q.Limit = min(cmp.Or(q.Limit, api.MaxRuns), api.MaxRuns)
	x := &instanceSearch{InstanceQuery: q, found: []api.RunInstances{},
		ids: map[string]bool{}, hashes: map[string]bool{}, tasks: map[string]bool{}, dates: map[int64]bool{}, days: map[string]bool{}}
	for _, id := range q.RunIDs {
		x.ids[id], x.hashes[archive.HashRunID(id)] = true, true
	}
	for _, name := range q.Tasks {
		x.tasks[name] = true
	}
	for _, date := range q.LogicalDates {
		x.dates[date.UnixMicro()] = true
		for shift := -1; shift <= 1; shift++ {
			x.days[date.UTC().AddDate(0, 0, shift).Format(time.DateOnly)] = true
		}
	}
	return x, nil
}

func (x *instanceSearch) wantsState(phase book.Phase, queued bool) bool {
	return len(x.States) == 0 || slices.Contains(x.States, runner.RunState(phase, queued))
}

func (x *instanceSearch) wantsDate(date time.Time) bool {
	return (len(x.dates) == 0 || x.dates[date.UnixMicro()]) && (x.Before.IsZero() || !date.IsZero() && date.Before(x.Before))
}

// mayWant reports whether an archived run is worth reading.
func (x *instanceSearch) mayWant(ref archive.Ref) bool {
	switch {
	case !x.wantsState(ref.Phase, false):
		return false
	case ref.RunIDHash != "":
		return (len(x.ids) == 0 || x.hashes[ref.RunIDHash]) && x.wantsDate(time.UnixMicro(ref.Logical))
	}
	return (len(x.ids) == 0 || x.ids[ref.ID]) && (len(x.days) == 0 || x.days[ref.Day]) &&
		(x.Before.IsZero() || ref.Day <= x.Before.UTC().AddDate(0, 0, 1).Format(time.DateOnly))
}

// add adds a run to those that were found, if it passes the filters.
func (x *instanceSearch) add(s *book.State, run *book.Run) {
	id := s.Identity(run)
	if len(x.ids) > 0 && !x.ids[id.RunID] || !x.wantsDate(id.LogicalDate) || !x.wantsState(run.Phase, run.Queued) || x.bytes > maxInstanceBytes {
		return
	}
	v, tasks := api.RunInstances{Run: runner.Info(s, run)}, s.Definitions[run.Definition].Tasks
	v.Run.Events = nil
	for i := range tasks {
		if d := &tasks[i]; x.AllTasks || x.tasks[d.Name] || slices.Contains(d.TaskGroups, x.TaskGroup) {
			v.Instances = append(v.Instances, x.instancesOf(d.Name, run.Tasks[d.Name])...)
		}
	}
	x.found = append(x.found, v)
}

func (x *instanceSearch) instancesOf(name string, task *book.Task) (all []api.TaskInstance) {
	const bytesWithoutResult = 200
	for index, t := range task.Instances() {
		if len(task.Items) == 0 {
			index = -1
		}
		if t.Absent || x.MapIndex != nil && *x.MapIndex != index {
			continue
		}
		v := api.TaskInstance{Task: name, MapIndex: index, State: runner.InstanceState(t), Try: tryOf(t), Start: timeOf(t.First)}
		if t.Phase.Over() {
			v.Start, v.End = timeOf(cmp.Or(t.First, t.Since)), timeOf(t.Since)
		}
		if x.Results {
			v.Result = t.Result
		}
		x.bytes += bytesWithoutResult + len(v.Result)
		all = append(all, v)
	}
	return all
}

func (x *instanceSearch) sort() {
	slices.SortStableFunc(x.found, func(a, b api.RunInstances) int {
		return cmp.Or(b.Run.LogicalDate.Compare(a.Run.LogicalDate), b.Run.RunAfter.Compare(a.Run.RunAfter))
	})
}

// addArchived reads archived runs, the newest first, until no other can be within the limit. It reports whether it has
// left some unread.
func (x *instanceSearch) addArchived(ctx context.Context, from *archive.Archive, folder string, inState map[string]bool) (more bool, err error) {
	if err := from.Load(ctx); err != nil {
		return false, err
	}
	all, _ := from.Runs(folder)
	var refs []archive.Ref
	for _, ref := range all {
		if !inState[ref.ID] && x.mayWant(ref) {
			refs = append(refs, ref)
		}
	}
	slices.SortStableFunc(refs, func(a, b archive.Ref) int { return cmp.Compare(b.LatestLogical(), a.LatestLogical()) })
	for batch := range slices.Chunk(refs, min(x.Limit, 32)) {
		if x.bytes > maxInstanceBytes || len(x.found) >= x.Limit && x.found[x.Limit-1].Run.LogicalDate.UnixMicro() >= batch[0].LatestLogical() {
			return true, nil
		}
		records, err := from.ReadAll(ctx, batch)
		if err != nil {
			return false, err
		}
		for _, r := range records {
			if r != nil {
				x.add(r.State(), r.Run)
			}
		}
		x.sort()
	}
	return false, nil
}

// search answers a query. It does not touch the archive if the Raft state has all runs that the query names by id.
func (h runHistory) search(ctx context.Context, dag string, q api.InstanceQuery) (out api.Instances, err error) {
	x, err := newInstanceSearch(q)
	if err != nil {
		return out, err
	}
	folder, inState := "", map[string]bool{}
	err = dagAPI(h).look(dag, func(s *book.State, d *book.DAG) error {
		for _, run := range s.Of(dag) {
			inState[run.ID] = true
			x.add(s, run)
		}
		if d.Archived {
			folder = archive.Folder(dag, d)
		}
		return nil
	})
	if err != nil {
		return out, err
	}
	x.sort()
	if folder != "" && (len(x.ids) == 0 || len(x.found) < len(x.ids)) {
		if out.More, err = x.addArchived(ctx, h.archive(), folder, inState); err != nil {
			return out, api.Wrap(api.Internal, err)
		}
	}
	if x.bytes > maxInstanceBytes {
		return out, api.Errorf(api.InvalidRequest, "the instances have more than %d MiB: ask for fewer runs or tasks", maxInstanceBytes>>20)
	}
	out.Runs, out.More = x.found[:min(len(x.found), x.Limit)], out.More || len(x.found) > x.Limit
	return out, nil
}

func (a dagAPI) instances(r *http.Request, q api.InstanceQuery) (api.Instances, error) {
	if q.Results {
		if err := quotesFor(a.c, r)(api.DAGResource, r.PathValue("dag")); err != nil {
			return api.Instances{}, fmt.Errorf("the results of tasks need all grants of the DAG's submitter: %w", err)
		}
	}
	return runHistory(a).search(r.Context(), r.PathValue("dag"), q)
}
