package queries

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/kafka"
	topics "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

// This file starts a partial rebuild, which is a start from scratch that replaces only the rows from a time on.
//
// It is exact because each row comes from one Kafka record, and has that record's timestamp in a column. The sink
// removes the rows in which that column has at least the time. The source repeats the records with those timestamps
// that the old job has read, and reads all that follow. So each record has its rows once: the old ones or the new ones.

// A sinceChecker is a source driver that can repeat its records from a time on.
type sinceChecker interface {
	CheckSince(ctx context.Context, env spi.Env, since time.Time, read []dataflow.SplitState) error
}

// A partialRebuild names the parts of the job of one.
type partialRebuild struct {
	source, sink dataflow.OperatorID
	column       string // of the table, with the timestamps of the records
}

// partialRebuildOf returns those of a plan, which may be nil, or why its rows cannot be rebuilt from a time on.
func partialRebuildOf(p *plan.Plan) (partialRebuild, error) {
	if p == nil {
		return partialRebuild{}, errors.New("the rows of a Go job may depend on older input")
	}
	var parts partialRebuild
	var times []string // the columns that have the timestamp, as of the last node
	isChain := true
	for i, n := range p.Nodes {
		isChain = isChain && (i == 0 || slices.Equal(n.Inputs, p.Nodes[i-1:i]))
		switch op := n.Op.(type) {
		case plan.Scan:
			if op.Source.Name != kafka.Kind || n.Mode != plan.Append {
				return parts, errors.New("its source is not a Kafka topic whose records are all inserts")
			}
			parts.source = dataflow.OperatorID(n.Name)
			for column, name := range spec.Values(op.Source.Options).Entries(spec.MetadataOption) {
				if name == spec.Timestamp {
					times = append(times, column)
				}
			}
		case plan.Project:
			var copies []string
			for _, c := range op.Columns {
				if c.Value.Op == "col" && len(c.Value.Name) == 1 && slices.Contains(times, c.Value.Name[0]) {
					copies = append(copies, c.Name)
				}
			}
			times = copies
		case plan.Filter, plan.Expect, plan.OnlyDeclared, plan.Provenance, plan.Watermark:
		case plan.Write:
			if op.Sink.Name != delta.Kind {
				return parts, errors.New("it is not a Delta table")
			}
			parts.sink = dataflow.OperatorID(n.Name)
		case plan.Materialize:
			return parts, errors.New("it is a materialized view, which is rebuilt as a whole")
		default:
			return parts, fmt.Errorf("its rows may depend on older input, because of %s", op)
		}
	}
	if !isChain {
		return parts, errors.New("its job has several sources or outputs: give the table a job of its own")
	}
	if times == nil {
		return parts, errors.New("none of its columns is the metadata timestamp of its Kafka records, " +
			"so the recent rows cannot be told from the others")
	}
	parts.column = slices.Min(times)
	return parts, nil
}

// planSince is planFromScratch for a partial rebuild.
func (r rebuild) planSince(ctx context.Context, s jobmanager.Submission) (*jobmanager.Submission, error) {
	refuse := func(why error) error {
		return fmt.Errorf("%s cannot be rebuilt from %s on: %w", r.Tables[0], r.Since.Format(time.RFC3339), why)
	}
	p, _ := r.q.planOf(ctx, s.PackHash, s.Params)
	if _, err := partialRebuildOf(p); err != nil {
		return nil, refuse(err)
	}
	next, err := r.planFromScratch(ctx, s)
	if next == nil || err != nil {
		return nil, err
	}
	trial := *next
	if err := r.startSince(ctx, &trial); err != nil {
		return nil, refuse(err)
	}
	return next, nil
}

// startSince gives the source and the sink of a submission their parts of the rebuild. That holds only if the last job
// has stopped.
func (r rebuild) startSince(ctx context.Context, s *jobmanager.Submission) error {
	p, _ := r.q.planOf(ctx, s.PackHash, s.Params)
	parts, err := partialRebuildOf(p)
	if err != nil {
		return err
	}
	env, err := r.q.Datasets.Env(s, parts.sink)
	if err != nil {
		return err
	}
	committed, err := driver.CheckReplacingSince(ctx, urlstore.Open, env, parts.column)
	if err != nil {
		return err
	}
	s.Graph.Operators = slices.Clone(s.Graph.Operators)
	source, sink := s.Graph.Operator(parts.source), s.Graph.Operator(parts.sink)
	sink.Connector = driver.ReplaceSince(*sink.Connector, parts.column, r.Since)
	source.Connector, err = r.repeatingSource(ctx, s, *source, parts.sink, committed)
	return err
}

// repeatingSource returns the declaration of a source that follows the records whose rows the table has. committed is
// the epoch of the sink's last commit.
func (r rebuild) repeatingSource(
	ctx context.Context, s *jobmanager.Submission, source dataflow.Operator, sink dataflow.OperatorID,
	committed dataflow.Epoch,
) (*dataflow.Connector, error) {
	after, replacing := driver.Replacing(r.last.Graph.Operator(sink))
	if replacing && committed <= after { // the positions of the last job are not those of the table
		was := r.last.Graph.Operator(source.Name)
		if r.last.Request != "rebuild "+r.ID || was == nil || !topics.Repeats(was.Connector) {
			return nil, errors.New("another rebuild of it has not finished: let its job run until it has")
		}
		return was.Connector, nil
	}
	from, err := r.q.LastCheckpoint(ctx, r.last.ID)
	if err != nil {
		return nil, err
	}
	info, err := r.q.Jobs.Job(string(r.last.ID))
	if err != nil {
		return nil, err
	}
	if from == nil || from.Plan.Graph.Operator(source.Name) == nil ||
		info.Phase.Terminal() && !info.Epochs[len(info.Epochs)-1].Finished {
		return nil, errors.New("no committed checkpoint says which records its job has read: let it run until it has one")
	}
	read := Positions(from, source.Name)
	env, err := r.q.Datasets.Env(s, source.Name)
	if err == nil {
		err = r.q.Datasets.Source(kafka.Kind).(sinceChecker).CheckSince(ctx, env, r.Since, read)
	}
	if err != nil {
		return nil, err
	}
	return topics.RepeatSince(*source.Connector, r.Since, read)
}
