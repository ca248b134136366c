package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/clock"
)

const (
	followEvery = time.Second
	followTries = 15 // requests in a row that may fail, as during an election
)

func (c *client) logCommand() *cobra.Command {
	var follow bool
	var node string
	var tail int
	cmd := &cobra.Command{
		Use: "log JOB | PIPELINE", Short: "Show the log of a job", Args: cobra.ExactArgs(1),
		Long: `Prints what the job's code and scripts wrote on every node, and what the task managers and job
managers logged about the job. The lines are merged by time, and each names its node and attempt.

The log is kept in the checkpoint store, so it includes workers that crashed and nodes that are
gone. A node that does not answer is named on standard error.`,
		Example: `  weir log orders
  weir log orders --follow --tail 20 --node tm1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if tail < -1 {
				return fmt.Errorf("--tail %d: want a number of lines, or -1 for all", tail)
			}
			r := &logReader{client: c, job: args[0], warnings: cmd.ErrOrStderr(), query: api.JobLogParams{Tail: &tail, Node: node}}
			log, err := r.next(cmd.Context())
			if err != nil {
				return err
			}
			if log.After == "" && (follow || node != "" || cmd.Flags().Changed("tail")) {
				return errors.New("the job manager runs an older weir, which does not support --follow, --node and --tail: upgrade it, or leave them out")
			}
			if err := r.print(log.Text); err != nil || !follow {
				return err
			}
			return r.follow(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&follow, "follow", "f", false, "keep printing new lines until the job has ended")
	f.IntVar(&tail, "tail", api.DefaultLogTail, "number of most recent lines to print; -1 prints all")
	f.StringVar(&node, "node", "", "print only the lines of the task manager with this name, or with jobmanager those of the job managers")
	return cmd
}

// A logReader reads the log of one job, each line once.
type logReader struct {
	client   *client
	job      string
	query    api.JobLogParams
	warnings io.Writer
	warned   []string // by the last response
}

// next returns the lines that follow those of the last call.
func (r *logReader) next(ctx context.Context) (api.Log, error) {
	log, err := r.client.api.JobLog(ctx, r.job, r.query)
	if err != nil {
		return log, err
	}
	for _, warning := range log.Warnings {
		if !slices.Contains(r.warned, warning) {
			fmt.Fprintln(r.warnings, "weir: warning:", warning)
		}
	}
	r.warned, r.job = log.Warnings, string(log.Job) // not the pipeline's next job
	r.query.Tail, r.query.After = nil, log.After
	return log, nil
}

func (r *logReader) print(text string) error {
	if r.client.format != "json" {
		_, err := io.WriteString(r.client.out, text)
		return err
	}
	lines := []string{}
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	return cli.PrintJSON(r.client.out, map[string]any{"lines": lines})
}

// follow prints new lines until the job has ended and its log has stopped growing.
func (r *logReader) follow(ctx context.Context) error {
	for failures, over := 0, false; clock.Sleep(ctx, clock.Wall(), followEvery) == nil; {
		log, err := r.next(ctx)
		if err != nil {
			if failures++; failures == followTries {
				return err
			}
			_ = r.client.reach(ctx) // which may find another job manager; if not, the next request says why
			continue
		}
		if log.Text == "" && over {
			return nil
		}
		failures, over = 0, log.Over
		if log.Text != "" {
			if err := r.print(log.Text); err != nil {
				return err
			}
		}
	}
	return nil
}
