package node

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/project/lineage"
)

func (x erasureSteps) purgeTexts(ctx context.Context, s *api.ErasureStep) (int64, error) {
	switch s.Dataset {
	case erase.QueryHistory:
		return erasure.PurgeStatements(ctx, x.lake, x.ledger.People(x.record), clock.Wall().Now())
	case erase.JobLogs:
		return x.purgeLogs(ctx)
	default:
		return x.purgeLetterFiles(ctx, s)
	}
}

// purgeLogs purges those of the erasure's jobs, of replays, and of jobs that the cluster has forgotten.
func (x erasureSteps) purgeLogs(ctx context.Context) (int64, error) {
	others := map[string]bool{}
	for _, j := range x.c.Jobs.Jobs() {
		own := func(s api.ErasureStep) bool { return s.Job == string(j.Pipeline) }
		if !slices.ContainsFunc(x.record.Steps, own) && !api.IsReplay(j.Pipeline) {
			others[joblog.Folder(j.ID, j.Submitted)] = true
			continue
		}
		_, silent, err := x.c.JobLog(ctx, j, joblog.Query{Tail: 1}) // which makes the nodes store their lines
		if err != nil {
			return 0, err
		}
		for _, why := range silent {
			x.record.Report(api.Unreached{Kind: "log", Name: string(j.Pipeline), Reason: why, Cure: "erase again"})
		}
	}
	return joblog.Purge(ctx, x.c.store, others, x.ledger.People(x.record).Mentions)
}

// purgeLetterFiles rewrites the JSON files of a dead-letter queue, as far as the job manager sees them.
func (x erasureSteps) purgeLetterFiles(ctx context.Context, s *api.ErasureStep) (count int64, _ error) {
	report := func(reason string) {
		x.record.Report(api.Unreached{Kind: lineage.FilesDataset, Name: s.Dataset, Reason: reason,
			Cure: "delete the people's dead letters there"})
	}
	folder := lineage.Parse(s.Dataset).Name
	if strings.Contains(folder, "://") { // its name has neither the endpoint nor the keys
		report("only dead letters in a table or a local folder are purged")
		return 0, nil
	}
	if x.c.members != nil {
		report("task managers may have their own folders of this name")
	}
	store, err := cloud.Open(ctx, folder)
	if err != nil {
		return 0, err
	}
	people := x.ledger.Letters(x.record, s)
	for info, err := range store.List(ctx, "", "") {
		if err != nil {
			return count, err
		}
		if published, _ := path.Match("part-*.jsonl", info.Path); !published {
			report("it has other files than part-*.jsonl, which are not purged")
			continue
		}
		n, err := erasure.RewriteLines(ctx, store, info.Path, func(line []byte) []byte {
			if people.StoredLetter(line) {
				return nil
			}
			return line
		})
		if count += n; err != nil {
			return count, err
		}
	}
	return count, nil
}
