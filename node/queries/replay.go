package queries

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/stream/spi"
)

// This file checks that the inputs of a job can be replayed before a table is computed again from them. A new reader
// must get every record that the old reader has read, which the source's driver judges from the checkpointed positions.
//
// Invariant: if records are gone, for example through retention, the rebuild is refused unless the user names each
// affected table with --lose-history. Consent does not help with a non-replayable source, which is refused unless it
// can take a new snapshot and only the newest row of each key matters.

// A lossFinder is a source driver whose input can be read again with fewer records than it had.
type lossFinder interface {
	// LostHistory describes records that an earlier reader, with the positions read, has had and a new one would not
	// get, or returns "". byKey says that only the newest record of each key matters.
	LostHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState, byKey bool) (string, error)
}

// checkReplay is like checkScan, but accepts a gap in the history if the user has agreed to it for all of the tables.
func (r *Rereads) checkReplay(
	ctx context.Context, s *jobmanager.Submission, scan change.Reread, tables ...string,
) error {
	err, source := r.checkScan(ctx, s, scan), s.Graph.Operator(dataflow.OperatorID(scan.Scan))
	switch {
	case !errors.As(err, new(spec.HistoryGap)), len(tables) == 0:
	case !rereadable(r.q.Datasets.Source(source.Connector.Kind), *source.Connector):
		// Consent does not help, because the source cannot have a second reader at all.
	case slices.ContainsFunc(tables, func(table string) bool { return !r.q.History.mayLoseHistory(s, table) }):
		err = fmt.Errorf("%w; --lose-history %s gives up the rows of those records", err, strings.Join(tables, ","))
	default:
		err = nil
	}
	return err
}

// isUnread reports whether an error is only about records that were gone before the earlier reader began.
func isUnread(err error) bool {
	gap, _ := errors.AsType[spec.HistoryGap](err)
	return gap.Unread
}

// checkConsent refuses to rebuild tables from a scan that would not get all their records again, unless the submission
// names each of them. They may be the only copy.
func (r *Rereads) checkConsent(
	ctx context.Context, s *jobmanager.Submission, scan change.Reread, tables ...string,
) error {
	consented := func(table string) bool { return r.q.History.mayLoseHistory(s, table) }
	tables = slices.DeleteFunc(slices.Clone(tables), consented)
	if len(tables) == 0 {
		return nil
	}
	lost, err := r.lostHistory(ctx, s, scan)
	if err != nil || lost == "" {
		return err
	}
	return fmt.Errorf("rebuilding %s would lose rows for good, because the source %q would not read %s: "+
		"keep the table and write the new result under another name, or accept the loss with --lose-history %s",
		strings.Join(tables, " and "), scan.Table, lost, strings.Join(tables, ","))
}

// lostHistory describes the records that the replaced scan has read and the new one would not get, or returns "".
func (r *Rereads) lostHistory(ctx context.Context, s *jobmanager.Submission, scan change.Reread) (string, error) {
	env, err := r.q.Datasets.Env(s, dataflow.OperatorID(scan.Scan))
	source, ok := r.q.Datasets.Source(env.Connector.Kind).(lossFinder)
	if err != nil || !ok || scan.Replaces == "" {
		return "", err
	}
	read, err := r.positions(ctx, env, scan.Replaces)
	if err != nil {
		return "", err
	}
	return source.LostHistory(ctx, env, read, scan.ByKey)
}

// positions returns how far a source of the previous version has read. env belongs to the source that replaces it.
func (r *Rereads) positions(ctx context.Context, env spi.Env, source string) (read []dataflow.SplitState, err error) {
	if r.from != nil {
		return Positions(r.from, dataflow.OperatorID(source)), nil
	}
	lister, ok := r.q.Datasets.Source(env.Connector.Kind).(spi.Skipper)
	if !ok || r.q.Jobs.Live(env.Pipeline) != nil {
		return nil, nil
	}
	// The positions are gone with the checkpoints, so any split may have been read.
	splits, err := lister.ListSplits(ctx, env)
	for _, id := range splits {
		read = append(read, dataflow.SplitState{Split: id, Position: []byte("{}")})
	}
	return read, err
}

// A historyChecker is a source driver that can tell whether its input still has all that was read.
type historyChecker interface {
	// CheckHistory returns why a new reader would miss records that an earlier one, with the positions read, has had.
	CheckHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState) error
}

// A readChecker is a source driver that needs more than positions to recognize what was read.
type readChecker interface {
	// CheckRead returns a spec.HistoryGap unless the input provably still has what an earlier reader has read.
	CheckRead(ctx context.Context, env spi.Env, earlier spec.EarlierRead) error
}

// Rereads holds the scans of an upgraded job that start again at the beginning of their inputs, and checks them.
type Rereads struct {
	q     *Planner
	scans []change.Reread
	from  *checkpoint.Manifest // nil if the job has no checkpoint
}

// Check refuses a submission if one of the scans would miss rows, and sets its remaining upgrade flags. The submission
// must have its graph by now. A nil Rereads accepts everything.
func (r *Rereads) Check(ctx context.Context, s *jobmanager.Submission) error {
	if r == nil {
		return nil
	}
	if r.from != nil {
		for _, scan := range r.scans {
			if err := r.expectCounts(s, &r.from.Plan.Graph, scan, scan.Output); err != nil {
				return err
			}
		}
	}
	var scans datasets.Checks
	for _, scan := range r.scans {
		scans.Add(func() error {
			// A view has only rows of the records that its own positions account for, and checkConsent examines those.
			if err := r.checkReplay(ctx, s, scan, scan.Output); err != nil && !isUnread(err) {
				return fmt.Errorf("%s needs all rows of %s again, which cannot be replayed: %w; "+
					"or write it in a job of its own, which starts with the rows that there are", scan.Output, scan.Table, err)
			}
			return r.checkConsent(ctx, s, scan, scan.Output)
		})
	}
	return r.q.Secrets.HideError(errors.Join(scans.Run(), r.q.completeUpgrade(ctx, s, r.from)))
}

// checkScan returns a spec.HistoryGap if a new reader of a scan would miss records that scan.Twin, the previous plan's
// scan of the same input, has read. An input that is new to the job always passes.
func (r *Rereads) checkScan(ctx context.Context, s *jobmanager.Submission, scan change.Reread) error {
	if scan.Twin == "" {
		return nil
	}
	env, err := r.q.Datasets.Env(s, dataflow.OperatorID(scan.Scan))
	if err != nil {
		return err
	}
	source := r.q.Datasets.Source(env.Connector.Kind)
	if database, ok := source.(spec.ChangeCapturer); ok && scan.Output != "" && scan.ByKey {
		if slices.Contains(s.Resnapshot, scan.Table) { // the new reader replaces the old one
			return nil
		}
		return database.CheckSnapshot(ctx, env)
	}
	if !rereadable(source, env.Connector) {
		return spec.HistoryGap{
			Cause: fmt.Sprintf("its %s source does not keep its records for a second reader", env.Connector.Kind),
			Cure:  "store them in a table first, and read that",
		}
	}
	if checker, ok := source.(readChecker); ok && r.from != nil {
		if was := r.from.Plan.Graph.Operator(dataflow.OperatorID(scan.Twin)); was != nil && was.Connector != nil {
			earlier := spec.EarlierRead{Connector: *was.Connector, Positions: Positions(r.from, was.Name), Micros: r.from.TimeMicros}
			if err := checker.CheckRead(ctx, env, earlier); err != nil {
				return err
			}
		}
	}
	history, ok := source.(historyChecker)
	if !ok {
		return nil
	}
	read, err := r.positions(ctx, env, scan.Twin)
	if err != nil {
		return err
	}
	return history.CheckHistory(ctx, env, read)
}

// Positions returns how far a source had read at a checkpoint.
func Positions(at *checkpoint.Manifest, source dataflow.OperatorID) (read []dataflow.SplitState) {
	for _, part := range at.Parts {
		read = append(read, part.Operators[source].Splits...)
	}
	return read
}
