package cluster

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/internal/clock"
)

func recoverClusterCommand(c *client.Conn) *cobra.Command {
	var req api.RecoveryRequest
	cmd := &cobra.Command{
		Use: "recover", Short: "Recover a lost cluster's jobs, DAGs and tokens from the checkpoint store", Args: cobra.NoArgs,
		Long: `Run this against a new cluster that has the --checkpoints of a lost one. It brings back the jobs,
DAGs and tokens of the lost cluster, with their history. Jobs resume from their newest checkpoint,
and their output continues exactly once.

The store may be a backup that is older than the tables. Jobs that have written since then are
rebuilt from scratch. If that would lose or repeat rows, a job stays failed, and the result says
what --force would do with it. If the tables do not show whether the store is a backup, and a job
has other sinks, nothing is recovered until --store says it.

If the other cluster still runs, it can no longer commit. Its jobs fail, and it pauses its DAGs.

The command can be repeated, and then does what is left. If only the majority of job managers is
lost, use weir jobmanager recover on a survivor instead.`,
		Example: `  weir recover --dry-run    # show what the store has
  weir recover`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			done, err := c.API.Recover(cmd.Context(), req)
			if err != nil {
				return err
			}
			if err := c.Print(done, func(w io.Writer) { printRecovery(w, done, req.DryRun) }); err != nil {
				return err
			}
			return incomplete(done)
		},
	}
	cmd.Flags().StringVar(&req.From, "from", "", "id of the cluster to recover, if the checkpoint store has several")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "show what would be recovered, and change nothing")
	cmd.Flags().StringVar(&req.Store, "store", "",
		"current if the lost cluster has used this checkpoint store to its end, or backup if it is an older copy")
	cmd.Flags().StringVar(&req.Force, "force", "",
		"start this job, which a recovery has left failed, and accept what its message says")
	return cmd
}

func printRecovery(w io.Writer, done api.Recovery, dryRun bool) {
	switch {
	case done.Forced != nil:
		fmt.Fprintf(w, "%s %s as %s\n", done.Forced.Name, resultOf(*done.Forced, false), done.Forced.Job)
	case done.Cluster == nil:
		fmt.Fprintln(w, "nothing is left to recover")
	default:
		printRecovered(w, done.Cluster, dryRun)
	}
	for _, other := range done.Others {
		fmt.Fprintf(w, "cluster %s, last seen at %s, is left alone (pipelines: %d, DAGs: %d)\n",
			other.ID, other.LastSeen.Format(time.RFC3339), len(other.Pipelines), len(other.DAGs))
	}
	for _, name := range done.Unjournaled {
		fmt.Fprintf(w, "pipeline %s has no journal and is left alone; weir run --take-over resumes it\n", name)
	}
}

func printRecovered(w io.Writer, from *api.RecoveredCluster, dryRun bool) {
	did := "recovered"
	if dryRun {
		did = "would recover"
	}
	fmt.Fprintf(w, "%s cluster %s, last seen at %s\n", did, from.ID, from.LastSeen.Format(time.RFC3339))
	if dryRun && clock.Wall().Now().Sub(from.LastSeen) < time.Minute {
		fmt.Fprintln(w, "it wrote to the store within the last minute; if it still runs, recovering it stops its jobs and DAGs")
	}
	if len(from.Pipelines) > 0 {
		fmt.Fprintln(w, "PIPELINE\tJOB\tCHECKPOINT\tRESULT")
	}
	for _, p := range from.Pipelines {
		checkpoint := "-"
		if p.Checkpoint != 0 {
			checkpoint = fmt.Sprint(p.Checkpoint)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", p.Name, cmp.Or(p.Job, "-"), checkpoint, cli.FirstLine(resultOf(p, dryRun)))
	}
	list := func(names []string) string { return cmp.Or(strings.Join(names, ", "), "none") }
	fmt.Fprintf(w, "DAGs: %s\ntokens: %s\n", list(from.DAGs), list(from.Tokens))
	if len(from.TokensKept) > 0 {
		fmt.Fprintf(w, "this cluster keeps its own tokens of these names: %s\n", list(from.TokensKept))
	}
}

// resultOf says what becomes of the job of a pipeline.
func resultOf(p api.RecoveredPipeline, dryRun bool) string {
	resumes, rebuilt := "resumes", "is rebuilt"
	if dryRun {
		resumes, rebuilt = "would resume", "would be rebuilt"
	}
	switch {
	case p.Problem != "":
		return p.Problem
	case p.Rebuilds:
		return strings.TrimSuffix(rebuilt+": "+p.Note, ": ")
	case p.Resumes:
		return resumes
	}
	return "stays " + cmp.Or(string(p.Phase), "without a job")
}

// incomplete returns an error if a pipeline needs the user's attention.
func incomplete(done api.Recovery) error {
	if done.Cluster == nil {
		return nil
	}
	var names []string
	for _, p := range done.Cluster.Pipelines {
		if p.Problem != "" {
			names = append(names, string(p.Name))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("these pipelines were not fully recovered, for the reasons above: %s", strings.Join(names, ", "))
}
