package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
)

// A lossFinder is a source driver whose input can be read again with fewer records than it had.
type lossFinder interface {
	// LostHistory describes records that an earlier reader, with the positions read, has had and a new one would not
	// get, or returns "". byKey says that only the newest record of each key matters.
	LostHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState, byKey bool) (string, error)
}

// checkReplay is checkScan that accepts a gap in the history if the submission names all tables that would lose rows.
func (r *rereads) checkReplay(
	ctx context.Context, s *jobmanager.Submission, scan sqljob.Reread, tables ...string,
) error {
	err, source := r.checkScan(ctx, s, scan), s.Graph.Operator(dataflow.OperatorID(scan.Scan))
	switch {
	case !errors.As(err, new(spec.HistoryGap)), len(tables) == 0:
	case !rereadable(r.c.datasets.Source(source.Connector.Kind), *source.Connector):
	case slices.ContainsFunc(tables, func(table string) bool { return !r.c.mayLoseHistory(s, table) }):
		err = fmt.Errorf("%w; --lose-history %s gives up the rows of those records", err, strings.Join(tables, ","))
	default:
		err = nil
	}
	return err
}

// checkConsent refuses to rebuild tables from a scan that would not get all their records again, unless the submission
// names each of them. They may be the only copy.
func (r *rereads) checkConsent(
	ctx context.Context, s *jobmanager.Submission, scan sqljob.Reread, tables ...string,
) error {
	tables = slices.DeleteFunc(slices.Clone(tables), func(table string) bool { return r.c.mayLoseHistory(s, table) })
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
func (r *rereads) lostHistory(ctx context.Context, s *jobmanager.Submission, scan sqljob.Reread) (string, error) {
	env, err := r.c.datasets.Env(s, dataflow.OperatorID(scan.Scan))
	source, ok := r.c.datasets.Source(env.Connector.Kind).(lossFinder)
	if err != nil || !ok || scan.Replaces == "" {
		return "", err
	}
	read, err := r.positions(ctx, env, scan.Replaces)
	if err != nil {
		return "", err
	}
	return source.LostHistory(ctx, env, read, scan.ByKey)
}

// positions returns how far a source of the previous version has read. env is that of its successor.
func (r *rereads) positions(ctx context.Context, env spi.Env, source string) (read []dataflow.SplitState, err error) {
	if r.from != nil {
		for _, part := range r.from.Parts {
			read = append(read, part.Operators[dataflow.OperatorID(source)].Splits...)
		}
		return read, nil
	}
	lister, ok := r.c.datasets.Source(env.Connector.Kind).(spi.Skipper)
	if !ok || r.c.Jobs.Live(env.Pipeline) != nil {
		return nil, nil
	}
	// The positions are gone with the checkpoints, so any split may have been read.
	splits, err := lister.ListSplits(ctx, env)
	for _, id := range splits {
		read = append(read, dataflow.SplitState{Split: id, Position: []byte("{}")})
	}
	return read, err
}
