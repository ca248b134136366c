package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/archive"
)

// A result has the XComs of a task instance. It is part of the Raft state and is shown to users, so large values and
// those with secrets are objects below Stored instead.
type result struct {
	XCom   map[string]json.RawMessage `json:"xcom,omitempty"`
	Stored string                     `json:"stored,omitempty"`
}

const (
	returnKey      = "return_value"
	maxInlineValue = 2 << 10
	maxInlineTotal = 8 << 10
)

// xcoms are the XComs that one task writes and reads.
type xcoms struct {
	values
	runs   runs
	try    *schedule.Try
	folder string // for its own large values

	own    result
	length *int // of the return value, if another task maps over it

	// The SDK iterates over the results of a mapped task with one request for each.
	cached  selection
	holders []*result
}

// A selection names the XComs with one key of a task's instances.
type selection struct {
	dag, run, task, key string
	priorDates          bool
}

func newXComs(try *schedule.Try, folder string, v values, r runs) (*xcoms, error) {
	x := &xcoms{values: v, runs: r, try: try, folder: fmt.Sprintf("%s.xcom/%d/", folder, try.Reschedules)}
	x.own.XCom = map[string]json.RawMessage{}
	if try.Next == nil || try.Result == nil {
		return x, nil
	}
	return x, x.decode(try.Result, &x.own)
}

func (x *xcoms) decode(raw json.RawMessage, r *result) error {
	raw, err := x.secrets.RevealJSON(raw)
	if err != nil {
		return err
	}
	if json.Unmarshal(raw, r) != nil || !strings.HasPrefix(r.Stored, archive.LogFolders) && (r.Stored != "" || r.XCom == nil) {
		*r = result{XCom: map[string]json.RawMessage{returnKey: raw}} // of a task in a YAML DAG
	}
	return nil
}

func indexOf(q *request) int {
	if q.MapIndex == nil {
		return -1
	}
	return *q.MapIndex
}

func (x *xcoms) isOwn(dag, run, task string, index int) bool {
	t := x.try
	return t.Callback == "" && dag == t.Run.DAG && run == t.Run.AirflowID && task == t.Task && index == t.MapIndex
}

// change answers SetXCom and DeleteXCom.
func (x *xcoms) change(ctx context.Context, q *request) error {
	if !x.isOwn(q.DAG, q.Run, q.Task, indexOf(q)) {
		return fmt.Errorf("only the task %s itself can change its XComs", q.Task)
	}
	if q.MappedLength != nil && *q.MappedLength > schedule.MaxInstances {
		return fmt.Errorf("another task maps over its %d elements, and the limit is %d: return batches of them", *q.MappedLength, schedule.MaxInstances)
	}
	if q.Key == returnKey {
		x.length = q.MappedLength
	}
	delete(x.own.XCom, q.Key)
	if q.Type == "DeleteXCom" {
		return x.store.Delete(ctx, x.folder+segment(q.Key))
	}
	if len(q.Value) <= maxInlineValue && !x.hasSecret(q.Value) {
		x.own.XCom[q.Key] = q.Value
		if all, err := json.Marshal(x.own.XCom); err != nil || len(all) <= maxInlineTotal {
			return err
		}
		delete(x.own.XCom, q.Key)
	}
	x.own.Stored = x.folder
	return x.put(ctx, x.folder+segment(q.Key), q.Value)
}

func (x *xcoms) addTo(ctx context.Context, a *schedule.Answer) (err error) {
	if len(x.own.XCom) == 0 && x.own.Stored == "" {
		return nil
	}
	if a.Returned, err = x.has(ctx, &x.own, returnKey); err != nil {
		return err
	}
	a.Length = x.length
	a.Result, err = json.Marshal(x.own)
	return err
}

func (x *xcoms) has(ctx context.Context, r *result, key string) (bool, error) {
	if _, inline := r.XCom[key]; inline || r.Stored == "" {
		return inline, nil
	}
	_, err := x.store.Stat(ctx, r.Stored+segment(key))
	if errors.Is(err, objstore.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

func (x *xcoms) value(ctx context.Context, r *result, key string) (json.RawMessage, error) {
	if value, inline := r.XCom[key]; inline || r.Stored == "" {
		return value, nil
	}
	return x.get(ctx, r.Stored+segment(key))
}

// findRuns returns the runs of a selection, the newest first, with the results of the instances that query names.
func (x *xcoms) findRuns(ctx context.Context, s selection, query api.InstanceQuery) ([]api.RunInstances, error) {
	query.RunIDs, query.Results = []string{s.run}, true
	runs, err := x.runs.find(ctx, s.dag, query)
	if err != nil || !s.priorDates {
		return runs, err
	}
	date := x.try.Run.LogicalDate
	if len(runs) > 0 {
		date = runs[0].Run.LogicalDate
	}
	if date.IsZero() {
		return nil, errors.New("include_prior_dates needs a run with a logical date: name the other run with run_id")
	}
	query.RunIDs, query.Before, query.Limit = nil, date.Add(time.Microsecond), maxPriorRuns
	return x.runs.find(ctx, s.dag, query)
}

// resultOf returns the XComs of an instance, which may be the one that is running here.
func (x *xcoms) resultOf(run *schedule.RunInfo, instance api.TaskInstance) (*result, error) {
	if x.isOwn(run.DAG, run.AirflowID, instance.Task, instance.MapIndex) {
		return &x.own, nil
	}
	r := new(result)
	if instance.Result == nil {
		return r, nil
	}
	return r, x.decode(instance.Result, r)
}

// find returns the results that have a key: the newest run first, and then by map index. With an index it returns
// at most one. final says that all the instances have ended.
func (x *xcoms) find(ctx context.Context, s selection, index *int) (found []*result, final bool, err error) {
	runs, err := x.findRuns(ctx, s, api.InstanceQuery{Tasks: []string{s.task}, MapIndex: index})
	if err != nil {
		return nil, false, err
	}
	final = len(runs) > 0
	for _, run := range runs {
		for _, instance := range run.Instances {
			final = final && hasEnded(instance.State)
			r, err := x.resultOf(&run.Run, instance)
			has, failure := x.has(ctx, r, s.key)
			if err = errors.Join(err, failure); err != nil {
				return nil, false, err
			}
			if has && index != nil {
				return []*result{r}, false, nil
			}
			if has {
				found = append(found, r)
			}
		}
	}
	return found, final, nil
}

func selectionOf(q *request) selection { return selection{q.DAG, q.Run, q.Task, q.Key, q.PriorDates} }

// one answers GetXCom.
func (x *xcoms) one(ctx context.Context, q *request) (any, error) {
	found, _, err := x.find(ctx, selectionOf(q), new(indexOf(q)))
	var value json.RawMessage
	if len(found) > 0 {
		value, err = x.value(ctx, found[0], q.Key)
	}
	return object{"type": "XComResult", "key": q.Key, "value": value}, err
}

// sequence answers the requests about all instances of a task.
func (x *xcoms) sequence(ctx context.Context, q *request) (any, error) {
	if s := selectionOf(q); s != x.cached {
		found, final, err := x.find(ctx, s, nil)
		if err != nil {
			return nil, err
		}
		x.cached, x.holders = selection{}, found
		if final {
			x.cached = s
		}
	}
	switch n := len(x.holders); {
	case q.Type == "GetNumberXComs": // of Airflow 3.2
		return object{"type": "XComLengthResponse", "len": n}, nil
	case q.Type == "GetXComCount":
		return object{"type": "XComCountResponse", "len": n}, nil
	case q.Type == "GetXComSequenceItem" && (q.Offset >= n || q.Offset < -n):
		return errorResponse("XCOM_NOT_FOUND", q.Key), nil
	case q.Type == "GetXComSequenceItem":
		value, err := x.value(ctx, x.holders[(q.Offset+n)%n], q.Key)
		return object{"type": "XComSequenceIndexResult", "root": value}, err
	}
	all, size := []json.RawMessage{}, 0
	for _, r := range pythonSlice(x.holders, q.Start, q.Stop, q.Step) {
		value, err := x.value(ctx, r, q.Key)
		if err != nil {
			return nil, err
		}
		if size += len(value); size > maxFrame {
			return nil, fmt.Errorf("the XComs of %s have more than %d MiB together: pull them one at a time, with map_indexes", q.Task, maxFrame>>20)
		}
		all = append(all, value)
	}
	return object{"type": "XComSequenceSliceResult", "root": all}, nil
}

// pythonSlice returns all[start:stop:step] by Python's rules. A step of 0 means 1.
func pythonSlice[T any](all []T, start, stop *int, step int) []T {
	n := len(all)
	position := func(given *int, absent int) int {
		if given == nil {
			return absent
		}
		i := *given
		if i < 0 {
			i += n
		}
		if step < 0 {
			i = n - 1 - i
		}
		return min(max(i, 0), n)
	}
	if step < 0 {
		all = slices.Clone(all)
		slices.Reverse(all)
	}
	some := []T{}
	for i, end := position(start, 0), position(stop, n); i < end; i += min(max(step, -step, 1), n) {
		some = append(some, all[i])
	}
	return some
}
