package client

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/clock"
)

const (
	followEvery = time.Second
	followTries = 15 // requests in a row that may fail, as during an election
)

// A LogReader reads the log of one job, each line once.
type LogReader struct {
	Conn     *Conn
	Job      string
	Query    api.JobLogParams
	Warnings io.Writer
	warned   []string // by the last response
}

// Next returns the lines that follow those of the last call.
func (r *LogReader) Next(ctx context.Context) (api.Log, error) {
	log, err := r.Conn.API.JobLog(ctx, r.Job, r.Query)
	if err != nil {
		return log, err
	}
	for _, warning := range log.Warnings {
		if !slices.Contains(r.warned, warning) {
			fmt.Fprintln(r.Warnings, "weir: warning:", warning)
		}
	}
	r.warned, r.Job = log.Warnings, string(log.Job) // not the pipeline's next job
	r.Query.Tail, r.Query.After = nil, log.After
	return log, nil
}

// Print writes lines of the log in the command's format.
func (r *LogReader) Print(text string) error {
	if r.Conn.Format != "json" {
		_, err := io.WriteString(r.Conn.Out, text)
		return err
	}
	lines := []string{}
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	return cli.PrintJSON(r.Conn.Out, map[string]any{"lines": lines})
}

// Follow prints new lines until the job has ended and its log has stopped growing.
func (r *LogReader) Follow(ctx context.Context) error {
	for failures, over := 0, false; clock.Sleep(ctx, clock.Wall(), followEvery) == nil; {
		log, err := r.Next(ctx)
		if err != nil {
			if failures++; failures == followTries {
				return err
			}
			_ = r.Conn.Reach(ctx) // which may find another job manager; if not, the next request says why
			continue
		}
		if log.Text == "" && over {
			return nil
		}
		failures, over = 0, log.Over
		if log.Text != "" {
			if err := r.Print(log.Text); err != nil {
				return err
			}
		}
	}
	return nil
}
