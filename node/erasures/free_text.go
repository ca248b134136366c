package erasures

import (
	"context"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/stream/spi"
)

// This file is the step of an erasure (a GDPR deletion) that removes mentions of the erased people from free text: the
// query history, the logs of jobs, and dead-letter files. Such text has no identity column, so it is searched for the
// people's values. Each place that cannot be rewritten is reported in the erasure's record as unreached.

// purgeTexts purges the text that a step names, and returns the number of entries that matched.
func (x erasureSteps) purgeTexts(ctx context.Context, s *api.ErasureStep) (int64, error) {
	switch s.Dataset {
	case erase.QueryHistory:
		return erasure.PurgeStatements(ctx, x.lake, x.ledger.People(x.record), clock.Wall().Now())
	case erase.JobLogs:
		x.ForgetApplyErrors()
		return x.purgeLogs(ctx)
	default:
		return x.purgeDeadLetterFiles(ctx, s)
	}
}

// purgeLogs purges the logs of the erasure's jobs, of dead-letter replays, and of jobs that the cluster has forgotten.
// It leaves the logs of all other jobs alone.
func (x erasureSteps) purgeLogs(ctx context.Context) (int64, error) {
	others := map[string]bool{}
	for _, j := range x.Jobs.Jobs() {
		own := func(s api.ErasureStep) bool { return s.Job == string(j.Pipeline) }
		if !slices.ContainsFunc(x.record.Steps, own) && !api.IsReplay(j.Pipeline) {
			others[joblog.Folder(j.ID, j.Submitted)] = true
			continue
		}
		// Reading the log makes the nodes flush their buffered lines, so that the purge sees them.
		_, warnings, err := x.JobLog(ctx, j, joblog.Query{Tail: 1})
		if err != nil {
			return 0, err
		}
		for _, why := range warnings {
			x.record.Report(api.Unreached{Kind: "log", Name: string(j.Pipeline), Reason: why, Cure: "erase again"})
		}
	}
	return joblog.Purge(ctx, x.Store, others, x.ledger.People(x.record).Mentions)
}

// A lineDropper is the driver of a sink whose files can be rewritten.
type lineDropper interface {
	DropLines(_ context.Context, _ spi.Env, drop func(line []byte) bool) (count int64, left []string, _ error)
}

// purgeDeadLetterFiles rewrites those files of a dead-letter queue that the job manager can reach.
func (x erasureSteps) purgeDeadLetterFiles(ctx context.Context, s *api.ErasureStep) (int64, error) {
	report := func(reasons ...string) {
		for _, reason := range reasons {
			x.record.Report(api.Unreached{Kind: lineage.FilesDataset, Name: s.Dataset, Reason: reason,
				Cure: "delete the people's dead letters there"})
		}
	}
	if x.Distributed && !strings.Contains(s.Dataset, "://") {
		report("task managers may have their own folders of this name")
	}
	j, connectors := x.Jobs.Last(dataflow.Pipeline(s.Job)), x.Datasets.Connectors()
	if j == nil {
		return 0, blockedBy("the cluster has no job %s: run weir apply", s.Job)
	}
	for _, op := range j.Plan.Graph.Operators {
		if op.Kind != dataflow.KindSink || !slices.Contains(lineage.OfOperator(op, connectors), lineage.Parse(s.Dataset)) {
			continue
		}
		env, err := x.Datasets.EnvOf(j, &j.Plan.Graph, op.Name)
		if err != nil {
			return 0, err
		}
		if driver, ok := connectors.SinkDrivers()[env.Connector.Kind].(lineDropper); ok {
			count, left, err := driver.DropLines(ctx, env, x.ledger.Letters(x.record, s).StoredLetter)
			report(left...)
			return count, err
		}
	}
	report("the job " + s.Job + " no longer writes it, or only as a failover")
	return 0, nil
}
