package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/jobfile"
	"github.com/weirstream/weir/sqljob"
)

func checkCommand() *cobra.Command {
	var asJSON, schema bool
	cmd := &cobra.Command{
		Use: "check FLOW.yaml | JOB.sql | DIR...", Short: "Validate flows and SQL jobs",
		Long: `Validates flows and SQL jobs and reports each error with its line and column. It warns of state that
grows without bound, and needs no cluster. To validate a DAG, use weir dag explain.`,
		Example: `  weir check orders.yaml
  weir check revenue.sql
  weir check flows --json
  weir check --schema > flow.schema.json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if schema {
				text, err := flow.Schema()
				fmt.Fprintln(cmd.OutOrStdout(), string(text))
				return err
			}
			if len(args) == 0 {
				return errors.New("weir check: name flow files, SQL jobs, or a folder that contains them")
			}
			found, err := jobFiles(args...)
			if err != nil {
				return err
			}
			for _, path := range found.others {
				fmt.Fprintf(cmd.ErrOrStderr(), "skipped: %v\n", notAFlow(path))
			}
			found.nameScripts(cmd.ErrOrStderr())
			all, files, reader := flow.Faults{}, found.files, localCompiler(cmd, nil)
			for _, path := range files {
				f, err := reader.read(cmd.Context(), path)
				if err == nil {
					reader.warn(f)
					_, err = f.Cases()
				}
				var faults flow.Faults
				if errors.As(err, new(wrongKindError)) && (asJSON || len(files) > 1) { // one mistake among the others
					faults = flow.Faults{{File: path, Line: 1, Column: 1, Text: err.Error()}}
				} else if err != nil && !errors.As(err, &faults) {
					return err
				}
				all = append(all, faults...)
				if err == nil && !asJSON {
					fmt.Fprintf(cmd.OutOrStdout(), "%s is valid\n", path)
				}
			}
			if asJSON {
				if err := cli.PrintJSON(cmd.OutOrStdout(), all); err != nil {
					return err
				}
			}
			if len(all) == 0 {
				return nil
			}
			if !asJSON {
				fmt.Fprintln(cmd.ErrOrStderr(), all)
			}
			return exitError{1}
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the errors as JSON")
	cmd.Flags().BoolVar(&schema, "schema", false, "print the JSON Schema of flow files, for use in editors")
	target.AddLakeFlags(cmd)
	return cmd
}

func testCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "test FLOW.yaml | JOB.sql | DIR...", Short: "Run the tests of flows and SQL jobs", Args: cobra.MinimumNArgs(1),
		Long: `Runs the tests that flows define under tests. Each test feeds its records through the flow's steps
and compares the output with the expected rows. The tests of JOB.sql are in JOB.test.yaml, and
compare the rows that its views have at the end. It needs no cluster, broker or database.`,
		Example: `  weir test orders.yaml
  weir test revenue.sql
  weir test flows`,
		RunE: func(cmd *cobra.Command, args []string) error {
			found, err := jobFiles(args...)
			if err != nil {
				return err
			}
			found.nameScripts(cmd.ErrOrStderr())
			failed, files := 0, found.files
			for _, path := range files {
				var results []flowtest.Result
				f, err := localCompiler(cmd, nil).read(cmd.Context(), path)
				if err == nil {
					results, err = flowtest.RunJob(f)
				}
				if err != nil && len(files) == 1 {
					return err
				}
				if err != nil {
					failed++
					fmt.Fprintf(cmd.OutOrStdout(), "FAIL  %s\n      %s\n", path, strings.ReplaceAll(err.Error(), "\n", "\n      "))
					continue
				}
				if len(results) == 0 && !slices.Contains(args, path) {
					fmt.Fprintf(cmd.OutOrStdout(), "none  %s has no tests\n", path)
					continue
				}
				if len(results) == 0 && len(files) > 1 {
					failed++
					fmt.Fprintf(cmd.OutOrStdout(), "FAIL  %s has no tests\n", path)
					continue
				}
				if len(results) == 0 && jobfile.IsSQL(path) {
					return fmt.Errorf("%s has no tests: write them into %s, as tests: [{given: {TABLE: [...]}, expect: {VIEW: [...]}}]", path, sqljob.TestFile(path))
				}
				if len(results) == 0 {
					return fmt.Errorf("%s has no tests: add tests: [{given: [...], expect: [...]}]", path)
				}
				for _, r := range results {
					if r.Says == "" {
						fmt.Fprintf(cmd.OutOrStdout(), "ok    %s\n", r.Name)
						continue
					}
					failed++
					file := path
					if jobfile.IsSQL(path) {
						file = sqljob.TestFile(path)
					}
					fmt.Fprintf(cmd.OutOrStdout(), "FAIL  %s (%s:%d)\n      %s\n", r.Name, file, r.Line, strings.ReplaceAll(r.Says, "\n", "\n      "))
				}
			}
			if failed > 0 {
				return exitError{1}
			}
			return nil
		},
	}
	target.AddLakeFlags(cmd)
	return cmd
}
