package author

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
)

func checkCommand() *cobra.Command {
	x := examiner{allowUnplanned: true}
	var asJSON, schema bool
	cmd := &cobra.Command{
		Use: "check [FILE | DIR | JOB]...", Short: "Validate a project, or single jobs, SQL scripts and DAGs",
		Long: `Validates flows, SQL jobs, DAGs and packs, and reports each error with its line. It builds a job as
weir run does, checks the options of its connectors, and loads its Python functions. It checks the
syntax of batch SQL scripts and sql tasks, and warns of state that grows without bound. It needs no
server and no secret: a note names what cannot be checked without one.

A folder with flows or SQL jobs stands for those. A project, which is the default within one, is
checked as a whole, with the values of the environment that --env names.`,
		Example: `  weir check orders.yaml
  weir check revenue.sql nightly.yaml ./shop
  weir check flows -o json
  weir check --schema > flow.schema.json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if schema {
				text, err := flow.Schema()
				fmt.Fprintln(cmd.OutOrStdout(), string(text))
				return err
			}
			if asJSON {
				x.format = "json"
			}
			if err := x.start(cmd, args, nil); err != nil {
				return err
			}
			found, done, err := x.findInProject()
			if faults, ok := errors.AsType[flow.Faults](err); ok {
				return x.reportFaults(faults)
			}
			if err != nil {
				return err
			}
			defer done()
			if l := x.jobs.Project; l != nil && found.IsProject {
				source.PrintWarnings(cmd.ErrOrStderr(), l.Project)
				x.jobs.Stderr = io.Discard // which has had the warnings of its jobs
			}
			for _, path := range found.Others {
				fmt.Fprintf(cmd.ErrOrStderr(), "skipped: %v\n", source.NotAFlow(path))
			}
			found.NameScripts(cmd.ErrOrStderr())
			return (&checker{examiner: &x, loaded: map[string]error{}}).check(cmd.Context(), found)
		},
	}
	x.addFlags(cmd)
	cmd.Flags().BoolVar(&asJSON, "json", false, "the same as -o json")
	cmd.Flags().BoolVar(&schema, "schema", false, "print the JSON Schema of flow files, for use in editors")
	return cmd
}

// A checker is one run of weir check.
type checker struct {
	*examiner
	loaded     map[string]error        // the outcome for each Python function, by its ID
	needs      []string                // what only a cluster has
	outputs    map[string][]api.Output // of the jobs so far, by their names; nil if there is only one file
	watermarks lineage.Watermarks
	notes      []string
	incomplete bool // the current file has statements that nothing has parsed
}

// check validates files and prints the result.
func (c *checker) check(ctx context.Context, found source.Search) error {
	for _, path := range found.Scripts {
		c.warnOfSkipped(ctx, path)
	}
	if len(found.Files) > 1 {
		c.outputs = map[string][]api.Output{}
	}
	all, asJSON := flow.Faults{}, c.format == "json"
	for _, path := range found.Files {
		c.incomplete = false
		err := c.checkFile(ctx, path)
		faults, located := errors.AsType[flow.Faults](err)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil && !asJSON && c.incomplete:
			fmt.Fprintf(c.cmd.OutOrStdout(), "%s was only partly checked\n", path)
		case err == nil && !asJSON:
			fmt.Fprintf(c.cmd.OutOrStdout(), "%s is valid\n", path)
		case err == nil || located:
		case asJSON || len(found.Files) > 1: // one mistake among the others
			faults = flow.Faults{{File: path, Line: 1, Column: 1, Text: err.Error()}}
		default:
			return err
		}
		for _, f := range faults {
			if !slices.Contains(all, f) { // several jobs may call one function
				all = append(all, f)
			}
		}
	}
	if l := c.jobs.Project; l != nil && found.IsProject {
		for _, note := range l.Notes {
			c.notes = append(c.notes, note.Error())
		}
		c.notes = append(c.notes, l.Unarchived...)
	}
	for _, w := range c.watermarks.Warnings() {
		c.warn(w)
	}
	c.notes = append(c.notes, lineage.NoteSharedTopics(c.outputs)...)
	if len(all) == 0 {
		c.printNotes()
	}
	c.warnUnused()
	return c.reportFaults(all)
}

func (x *examiner) warn(of error) { fmt.Fprintf(x.cmd.ErrOrStderr(), "warning: %v\n", of) }

// printNotes says what was not checked. The notes qualify the result, so they follow it unless that is JSON.
func (c *checker) printNotes() {
	out := c.cmd.OutOrStdout()
	if c.format == "json" {
		out = c.cmd.ErrOrStderr()
	}
	for _, note := range c.notes {
		fmt.Fprintln(out, "note:", note)
	}
	if slices.Sort(c.needs); c.needs != nil {
		fmt.Fprintln(out, "note: not checked without a cluster:", strings.Join(slices.Compact(c.needs), ", "))
	}
}

// orNoFaults keeps an empty list out of an error.
func orNoFaults(all flow.Faults) error {
	if len(all) == 0 {
		return nil
	}
	return all
}

func (x *examiner) reportFaults(all flow.Faults) error {
	asJSON := x.format == "json"
	if asJSON {
		if err := cli.PrintJSON(x.cmd.OutOrStdout(), all); err != nil {
			return err
		}
	}
	if len(all) == 0 {
		return nil
	}
	if !asJSON {
		fmt.Fprintln(x.cmd.ErrOrStderr(), all)
	}
	return cli.ExitError{Code: 1}
}

func (c *checker) checkFile(ctx context.Context, path string) error {
	switch c.kindOf(path) {
	case source.DAGFile, source.PythonFile:
		dags, err := c.readDAGs(ctx, path)
		if err != nil {
			return err
		}
		var faults flow.Faults
		for i := range dags {
			faults = append(faults, c.checkTasks(ctx, path, &dags[i])...)
		}
		return orNoFaults(faults)
	case source.GoFolder, source.GoPackFile:
		graph, err := c.goGraph(ctx, path)
		if err != nil {
			return err
		}
		return orNoFaults(c.take(jobfile.CheckGraph(builtin.Connectors(), path, graph, c.deployment(path))))
	case source.SQLFile:
		c.use(c.params)
		return c.checkScript(ctx, path)
	default: // its reader names any other kind
		return c.checkJob(ctx, path)
	}
}
