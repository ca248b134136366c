package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/flow"
)

func checkCommand() *cobra.Command {
	var x examiner
	var asJSON, schema bool
	cmd := &cobra.Command{
		Use: "check [FILE | DIR]...", Short: "Validate jobs, SQL scripts and DAGs",
		Long: `Validates flows, SQL jobs, DAGs and packs, and reports each error with its line and column. It warns
of state that grows without bound. It builds a Go job, and checks the syntax of a batch SQL script.
Nothing runs, and it needs no cluster.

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
			if l := x.jobs.project; l != nil && found.isProject {
				warnOf(cmd.ErrOrStderr(), l.Project)
				x.jobs.stderr = io.Discard // which has had the warnings of its jobs
			}
			for _, path := range found.others {
				fmt.Fprintf(cmd.ErrOrStderr(), "skipped: %v\n", notAFlow(path))
			}
			found.nameScripts(cmd.ErrOrStderr())
			return x.check(cmd.Context(), found.files)
		},
	}
	x.addFlags(cmd)
	cmd.Flags().BoolVar(&asJSON, "json", false, "the same as -o json")
	cmd.Flags().BoolVar(&schema, "schema", false, "print the JSON Schema of flow files, for use in editors")
	return cmd
}

// check validates files and prints the result.
func (x *examiner) check(ctx context.Context, files []string) error {
	all, asJSON := flow.Faults{}, x.format == "json"
	for _, path := range files {
		err := x.checkFile(ctx, path)
		faults, located := errors.AsType[flow.Faults](err)
		switch {
		case err == nil && !asJSON:
			fmt.Fprintf(x.cmd.OutOrStdout(), "%s is valid\n", path)
		case err == nil || located:
		case ctx.Err() == nil && (asJSON || len(files) > 1): // one mistake among the others
			faults = flow.Faults{{File: path, Line: 1, Column: 1, Text: err.Error()}}
		default:
			return err
		}
		all = append(all, faults...)
	}
	x.warnUnused()
	return x.reportFaults(all)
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
	return exitError{1}
}

func (x *examiner) checkFile(ctx context.Context, path string) error {
	switch kindToExamine(path) {
	case dagFile, pythonFile:
		_, err := x.readDAGs(ctx, path)
		return err
	case goFolder, goPackFile:
		_, err := x.goGraph(ctx, path)
		return err
	case sqlFile:
		x.use(x.params)
		s, err := readScript(path)
		if err != nil {
			return err
		}
		for _, w := range s.warnings {
			fmt.Fprintf(x.cmd.ErrOrStderr(), "warning: %v\n", w)
		}
		return nil
	default: // its reader names any other kind
		d, err := x.job(ctx, path)
		if err != nil {
			return err
		}
		x.jobs.warn(d)
		if given := d.Given(x.jobs.params); len(given) > 0 {
			if _, err := d.Plan(given); err != nil {
				return err
			}
		}
		_, err = d.Cases()
		return err
	}
}
