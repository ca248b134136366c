package erasures

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka/archive"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/project/lineage"
)

// This file removes erased people from the archive of a topic. The filters of the topic's own sources decide about each
// record, so a replay gives every job the same rows before and after the edit.

// archiveTimeout is three times the default interval at which an archive is committed.
const archiveTimeout = 3 * time.Minute

// eraseArchive carries out an archive step, whose only input is the topic.
func (x erasureSteps) eraseArchive(ctx context.Context, s *api.ErasureStep) error {
	topic := lineage.Parse(s.Reads[0])
	report := func(reason, cure string) {
		x.record.Report(api.Unreached{Kind: "archive", Name: s.Dataset, Reason: reason, Cure: cure})
	}
	edit, err := x.archiveEdit(ctx, topic, s.Way)
	if err != nil {
		return err
	}
	if edit == nil {
		report("it keeps the records of "+topic.String()+", because no flow or SQL job reads them without a schema registry",
			"give the archive a retention, or delete its folder and do without replays of older records")
		return nil
	}
	root, err := x.Datasets.Lake()
	if err != nil {
		return err
	}
	stores := tablestore.NewOpener(x.Datasets.Connectors().LakeStores())
	table, err := archive.Locate(ctx, stores, root, topic.Name, clock.Wall())
	if err != nil {
		return err
	}
	complete, err := x.awaitArchived(ctx, table, x.record.Cuts[topic.String()])
	if err != nil {
		return err
	}
	if !complete {
		report("it lags behind "+topic.String()+", so it may still get records of the people",
			"erase again when its job has caught up, or when the topic has deleted them")
	}
	n, err := table.Erase(ctx, edit)
	s.Rows += n
	return err
}

// awaitArchived waits for the running writers of an archive, and reports whether it has all records before a cut.
func (x erasureSteps) awaitArchived(ctx context.Context, t *archive.Table, cut erasure.Cut) (complete bool, _ error) {
	err := pollUntil(ctx, func(waited time.Duration) (bool, error) {
		v, err := t.Latest(ctx)
		if err != nil {
			return false, err
		}
		complete = true
		for split, end := range cut.Offsets {
			partition, _ := strconv.ParseInt(split[strings.LastIndexByte(split, '/')+1:], 10, 32)
			complete = complete && v.Reaches(int32(partition), end)
		}
		return complete || waited > archiveTimeout || !slices.ContainsFunc(v.Writers(), x.Live), nil
	})
	return complete, err
}

// archiveEdit returns what becomes of the records of a topic, or nil if that cannot be told.
func (x erasureSteps) archiveEdit(ctx context.Context, topic api.Dataset, way model.ErasureWay) (archive.Edit, error) {
	if way == model.ByLetters {
		i := slices.IndexFunc(x.record.Steps, func(s api.ErasureStep) bool { return s.Dataset == topic.String() })
		people := x.ledger.Letters(x.record, &x.record.Steps[i])
		return func(r *kgo.Record) ([]byte, bool) { return r.Value, !people.StoredLetter(r.Value) }, nil
	}
	filters, err := x.filtersOf(ctx, topic)
	if err != nil || filters == nil {
		return nil, err
	}
	people := x.ledger.Matcher(x.record, x.record.ColumnsOf(topic.String()))
	return func(r *kgo.Record) (value []byte, keep bool) {
		value = r.Value
		for _, drops := range filters {
			read := spec.Record{Key: r.Key, Value: r.Value}
			if r.Value == nil {
				read.Change = dataflow.Delete
			}
			if drops(&read, people) {
				continue
			}
			// A job needs the record, or what it has made of it: a masked one, or a tombstone for an earlier upsert.
			keep = true
			if value != nil && !bytes.Equal(read.Value, r.Value) {
				value = read.Value
			}
		}
		return value, keep
	}, nil
}

// filtersOf returns the filters of all running scans of a topic, or nil if one has none.
func (x erasureSteps) filtersOf(ctx context.Context, topic api.Dataset) (all []erase.RecordFilter, _ error) {
	connectors := x.Datasets.Connectors()
	reads := func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSource && slices.Contains(lineage.OfOperator(op, connectors), topic)
	}
	for _, info := range x.Jobs.Jobs() {
		j := x.Jobs.Live(info.Pipeline)
		if j == nil || j.ID != info.ID || !slices.ContainsFunc(j.Graph.Operators, reads) {
			continue
		}
		p, err := JobEraser{x.Options}.planOf(ctx, j)
		if err != nil {
			return nil, err
		}
		if p == nil { // a Go job
			continue
		}
		scans, err := erase.ScansOf(p, connectors, topic)
		if err != nil {
			return nil, err
		}
		for _, n := range scans {
			filter, err := erase.FilterOf(n, connectors)
			if filter == nil {
				return nil, err
			}
			all = append(all, filter)
		}
	}
	return all, nil
}
