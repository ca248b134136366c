package target

import (
	"context"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
)

// TablesOfJob returns the tables of the lake that a job writes, without its dead-letter queue. It is for a command
// that has found no table of that name. Such a command needs no cluster, and has an error of its own to report. So the
// result is nil if no cluster is known or answers, and also if the name is that of another job's table.
func (t *Target) TablesOfJob(ctx context.Context, name string) (tables []string) {
	if t.Err() != nil || !t.Named && t.dev.REST == "" || strings.Contains(name, "/") || strings.HasPrefix(name, ".") {
		return nil
	}
	client, err := t.UserClient(0)
	if err != nil || t.Connect(ctx, client) != nil {
		return nil
	}
	job, err := client.Job(ctx, name)
	if err != nil {
		return nil
	}
	graph, err := client.Lineage(ctx)
	i := slices.IndexFunc(graph.Jobs, func(j api.LineageJob) bool { return j.Name == job.Pipeline })
	if err != nil || i < 0 {
		return nil
	}
	for _, d := range graph.Datasets {
		isWritten := slices.Contains(graph.Jobs[i].Writes, d.ID) && !d.Queue
		if d.ID == name && !isWritten {
			return nil
		}
		if isWritten && d.Dataset.Kind == api.TableDataset && !strings.Contains(d.ID, "/") {
			tables = append(tables, d.ID)
		}
	}
	return tables
}
