package erasures

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/identity"
	"github.com/weirstream/weir/sql/plan"
)

// This file deletes the rows of erased people from a keyed sink outside the lake, such as a database table. It finds
// their keys in the job's state or in the values of the erasure request. It then runs a short bounded job with the same
// sink, which sends a delete for each key. The original job is suspended meanwhile.
//
// The keys and values are personal data themselves. They are kept in a scratch folder of the lake, which Purge deletes
// once all sinks have their deletes, and never in a pack or in the Raft log. The bounded job may copy them to its
// checkpoints and its outbox, so those are deleted when it ends.

// erasureScratch returns the folder of the lake in which an erasure keeps plain values until sinks have deleted them.
func erasureScratch(id int64) string { return fmt.Sprintf("%swork/%d/", erasure.Dir, id) }

const stagedValues = "values.json"

// stageValues stores the values of an erasure in its scratch folder, for the outputs that have NeedsValues. The ledger
// itself has only their hashes.
func (e JobEraser) stageValues(ctx context.Context, id int64, values map[string][]string) error {
	lake, err := e.openLakeFolder(ctx, "")
	if err != nil {
		return err
	}
	text, err := json.Marshal(values)
	if err == nil {
		err = lake.PutIfAbsent(ctx, erasureScratch(id)+stagedValues, text)
	}
	if errors.Is(err, deltalake.ErrExists) {
		return nil
	}
	return err
}

// unstageValues deletes the scratch folder of an erasure, unless a sink has yet to get its deletes.
func unstageValues(ctx context.Context, lake deltalake.Store, r *erasure.Record) error {
	if slices.ContainsFunc(r.Steps, func(s model.ErasureStep) bool { return s.Action == model.EraseSink && s.Done.IsZero() }) {
		return nil
	}
	return deleteBelow(ctx, lake, erasureScratch(r.ID))
}

func deleteBelow(ctx context.Context, lake deltalake.Store, folder string) error {
	for info, err := range lake.List(ctx, folder, "") {
		if err == nil {
			err = lake.Delete(ctx, info.Path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// DeleteFromSink sends a delete for each of the people's keys to a sink of a held job.
func (e JobEraser) DeleteFromSink(
	ctx context.Context, p dataflow.Pipeline, l *erasure.Ledger, r *erasure.Record, dataset string,
) (deleted int64, err error) {
	h, err := e.openHeldJob(ctx, p, l, r)
	if err != nil {
		return 0, err
	}
	for _, o := range h.reach.Outputs {
		if o.Dataset != dataset || o.Sink == nil {
			continue
		}
		var keys []string
		if o.NeedsValues {
			keys, err = e.stagedKeys(ctx, r.ID, o)
		}
		// Only the state knows the other spellings under which the sink has the people.
		hasSpellings := func(c model.IdentityColumn) bool { return c.Ignore != model.Ignore{} }
		if err == nil && (!o.NeedsValues || slices.ContainsFunc(o.Columns, hasSpellings)) {
			var stored []string
			stored, err = e.keysInState(ctx, r.ID, h, o.Sink.Inputs[0].Name)
			keys = slices.Compact(slices.Sorted(slices.Values(append(keys, stored...))))
		}
		if err == nil && len(keys) > 0 {
			err = e.sendDeletes(ctx, h.job, r.ID, o.Sink, keys)
		}
		if err != nil {
			return 0, err
		}
		deleted += int64(len(keys))
	}
	return deleted, nil
}

// keysInState returns the people's keys in the state of an operator, together with those that earlier tries found. It
// stores the keys, because if the sink is down, the job resumes with erased state and a later try could not find them.
func (e JobEraser) keysInState(ctx context.Context, id int64, h heldJob, operator string) ([]string, error) {
	lake, err := e.openLakeFolder(ctx, "")
	if err != nil {
		return nil, err
	}
	keys, err := h.state.Keys(ctx, operator)
	if err != nil {
		return nil, err
	}
	var text []byte
	for _, key := range keys {
		text = fmt.Appendf(text, "%x\n", key)
	}
	folder := erasureScratch(id) + url.PathEscape(string(h.job.Pipeline)+"/"+operator) + "/"
	err = lake.PutIfAbsent(ctx, fmt.Sprint(folder, h.state.From.Manifest.Epoch), text)
	if err != nil && !errors.Is(err, deltalake.ErrExists) {
		return nil, err
	}
	for info, err := range lake.List(ctx, folder, "") {
		if err == nil {
			text, err = lake.Get(ctx, info.Path)
		}
		if err != nil {
			return nil, err
		}
		for line := range strings.FieldsSeq(string(text)) {
			key, err := hex.DecodeString(line)
			if err != nil {
				return nil, fmt.Errorf("%s in the lake is damaged: %w", info.Path, err)
			}
			keys = append(keys, string(key))
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil
}

// stagedKeys returns the erased values as the binary keys of a sink whose key is one identity column.
func (e JobEraser) stagedKeys(ctx context.Context, id int64, o identity.Output) (keys []string, err error) {
	lake, err := e.openLakeFolder(ctx, "")
	if err != nil {
		return nil, err
	}
	text, err := lake.Get(ctx, erasureScratch(id)+stagedValues)
	if err != nil && !errors.Is(err, deltalake.ErrNotFound) {
		return nil, err
	}
	var values map[string][]string
	if json.Unmarshal(text, &values) != nil {
		return nil, blockedBy("%s needs the values themselves: repeat weir erase with them", o.Dataset)
	}
	key := o.Sink.Schema.Fields[o.Sink.Schema.Index(o.Sink.Inputs[0].Key[0])]
	for _, c := range o.Columns {
		spellings := slices.Clone(values[c.Identity])
		for _, value := range values[c.Identity] {
			if c.Ignore != (model.Ignore{}) {
				spellings = append(spellings, erasure.Canonical(value, c.Ignore))
			}
		}
		for _, value := range spellings {
			v := column.NewVector(key.Type)
			// A value that does not survive the conversion to the key's type unchanged cannot be a key of this sink.
			if strings.EqualFold(c.Column, key.Name) && v.AppendScalar(column.TextOf(value)) &&
				column.ScalarAt(v, 0).Text() == value {
				keys = append(keys, string(v.AppendSortKey(nil, 0, column.Order{})))
			}
		}
	}
	return keys, nil
}

// rowsOfKeys returns one row of a sink for each key, with NULL in all other columns.
func rowsOfKeys(sink *plan.Node, keys []string) (*column.Batch, error) {
	b := column.NewBatch(sqljob.DeletesSchema(sink))
	columns, err := sink.Indexes(sink.Inputs[0].Key)
	for _, key := range keys {
		for i := 0; err == nil && i < len(columns); i++ {
			key, err = b.Columns[columns[i]].AppendFromKey(key)
		}
		for i, v := range b.Columns {
			if !slices.Contains(columns, i) {
				v.AppendNull()
			}
		}
	}
	b.Len = len(keys)
	return b, err
}

// sendDeletes runs a job that sends the deletes to a sink, and waits for it. The job reads the keys from a temporary
// table, so that they do not end up in its pack.
func (e JobEraser) sendDeletes(
	ctx context.Context, owner *fsm.Job, id int64, sink *plan.Node, keys []string,
) (err error) {
	name := dataflow.Pipeline(fmt.Sprintf("%s-erasure-%d", owner.Pipeline, id))
	if err := e.removeDeleteJob(ctx, name); err != nil { // a former leader may have left one
		return err
	}
	folder := fmt.Sprintf("%skeys-%d", erasureScratch(id), clock.Wall().Now().UnixNano())
	table, err := e.openLakeFolder(ctx, folder)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, e.removeDeleteJob(ctx, name), deleteBelow(ctx, table, "")) }()
	rows, err := rowsOfKeys(sink, keys)
	if err != nil {
		return err
	}
	create := deltalake.CreateOptions{Schema: rows.Schema}
	if _, err := deltalake.CreateFrom(ctx, table, create, deltalake.Batches(rows), deltalake.WriteOptions{}); err != nil {
		return err
	}
	s := jobmanager.Submission{Pipeline: name, Request: jobmanager.Request{Fresh: true, Settings: owner.Settings}}
	job, err := sqljob.Deletes(e.Datasets.Connectors(), string(name), sink, folder)
	if err == nil {
		err = e.SetPlan(ctx, &s, job, checkpoint.DefaultInterval, true)
	}
	if err == nil {
		_, err = e.Jobs.Submit(ctx, s)
	}
	for waited := time.Duration(0); err == nil; waited += jobPollInterval {
		switch j := e.Jobs.Last(name); {
		case j != nil && j.Phase == fsm.Finished && e.Jobs.Drained(name):
			return nil
		case j == nil, j.Phase.Terminal(), j.Restarts > 2, waited > jobWorkTimeout:
			return blockedBy("the sink %s of the job %s does not take deletes: see weir info %s",
				sink.Name, owner.Pipeline, name)
		}
		err = clock.Sleep(ctx, clock.Wall(), jobPollInterval)
	}
	return err
}

// removeDeleteJob cancels the job of sendDeletes, and deletes its checkpoints and its outbox.
func (e JobEraser) removeDeleteJob(ctx context.Context, name dataflow.Pipeline) error {
	j := e.Jobs.Last(name)
	if j == nil {
		return nil
	}
	if err := e.Jobs.Cancel(ctx, j.ID); err != nil && !errors.Is(err, jobmanager.ErrNoJob) {
		return err
	}
	if _, _, err := e.Jobs.Rewriter(name).DeleteBefore(ctx, math.MaxInt64); err != nil {
		return err
	}
	lake, err := e.openLakeFolder(ctx, "")
	if err != nil {
		return err
	}
	return deleteBelow(ctx, lake, outboxFolder(name))
}
