package client

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/lineage"
)

// AcceptTables lets the first argument of some commands, a job, also be a table that the job writes. It is called
// before Bind, and returns the commands.
func (c *Conn) AcceptTables(commands ...*cobra.Command) []*cobra.Command {
	for _, cmd := range commands {
		c.AcceptTables(cmd.Commands()...)
		run := cmd.RunE
		if run == nil {
			continue
		}
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			return c.WithJob(cmd, args[0], func(job string) error {
				return run(cmd, append([]string{job}, args[1:]...))
			})
		}
	}
	return commands
}

// WithJob calls f with a name. If the cluster has no such job, it calls f again with the job that writes the dataset
// of that name. It cannot look the name up first, because a pipeline keeps its savepoints after its jobs are forgotten.
func (c *Conn) WithJob(cmd *cobra.Command, name string, f func(job string) error) error {
	failure := f(name)
	if !errors.Is(failure, api.NotFound) || !c.reached {
		return failure
	}
	if _, err := c.API.Job(cmd.Context(), name); !errors.Is(err, api.NotFound) {
		return failure // something else is missing, such as an operator
	}
	graph, err := c.API.Lineage(cmd.Context())
	if err != nil {
		return fmt.Errorf("%w\nThe cluster could not say whether a job writes a table of that name: %w", failure, err)
	}
	job, err := findWriter(graph, name, isHarmless(cmd))
	if job == "" {
		return cmp.Or(err, failure)
	}
	c.Progress.Linef("using the job %s, which writes %s", job, name)
	return f(job)
}

// isHarmless reports whether a command leaves a job running, with its code, state and records. A new command does not
// count as harmless until it is listed here.
func isHarmless(cmd *cobra.Command) bool {
	switch cmd.Name() {
	case "info", "why", "log", "profile", "plan", "checkpoint", "rescale", "list", "show", "get", "export":
		return true
	case "savepoint":
		return !cmd.Flags().Changed("dispose")
	}
	return false
}

// findWriter returns the pipeline that writes a dataset. It returns neither that nor an error for an unknown name.
func findWriter(graph api.Lineage, name string, harmless bool) (string, error) {
	id := lineage.Parse(name).String()
	var writers, current []api.LineageJob
	var names []string
	for _, j := range graph.Jobs {
		if !slices.Contains(j.Writes, id) {
			continue
		}
		writers, names = append(writers, j), append(names, string(j.Name))
		if j.Project != "" || j.Phase != fsm.Finished && j.Phase != fsm.Canceled {
			current = append(current, j)
		}
	}
	if harmless && len(current) == 1 { // a view may have moved from a job that is still listed
		writers = current
	}
	if len(writers) == 0 {
		return "", explainNoWriter(graph, id)
	}
	if len(writers) > 1 {
		return "", fmt.Errorf("several jobs write %s: name one of %s", id, strings.Join(names, ", "))
	}
	j := writers[0]
	others := slices.DeleteFunc(slices.Clone(j.Writes), func(d string) bool { return d == id || d == j.Queue })
	switch {
	case harmless:
	case len(others) > 0:
		return "", fmt.Errorf("nothing was changed, because the job of %s also writes %s: name the job %s instead",
			id, strings.Join(others, ", "), j.Name)
	case !strings.ContainsAny(name, ".:/"): // a script may mean a job that is gone
		return "", fmt.Errorf("there is no job %s: if you mean the one that writes the table %s, name the job %s",
			name, id, j.Name)
	}
	return string(j.Name), nil
}

// explainNoWriter returns the error for a dataset that no job writes, or nil if there is no such dataset.
func explainNoWriter(graph api.Lineage, id string) error {
	for _, d := range graph.DAGs {
		if slices.Contains(d.Writes, id) {
			return fmt.Errorf("the DAG %s writes %s, and no job does: see weir dag runs %[1]s", d.Name, id)
		}
	}
	if slices.ContainsFunc(graph.Datasets, func(d api.LineageDataset) bool { return d.ID == id }) {
		return fmt.Errorf("there is no job that writes %s: weir list shows the jobs", id)
	}
	return nil
}
