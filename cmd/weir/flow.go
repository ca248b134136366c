package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/internal/pack"
	"github.com/weirstream/weir/node"
)

// isFlow tells whether a file is a flow, by its name.
func isFlow(path string) bool {
	ext := strings.ToLower(filepath.Ext(path))
	return ext == ".yaml" || ext == ".yml"
}

func readFlow(path string) (*flow.Flow, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	f, err := flow.Parse(path, text)
	return f, orWrongKind(err, path, flowFile)
}

// flowFiles returns the files that are named, and those of the flows below folders that are. others are the YAML
// files there that are none.
func flowFiles(places ...string) (files, others []string, err error) {
	for _, at := range places {
		before := len(files)
		err = filepath.WalkDir(at, func(path string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case path == at && !d.IsDir():
				files = append(files, path)
			case d.IsDir() && path != at && strings.HasPrefix(d.Name(), "."):
				return fs.SkipDir
			case !d.IsDir() && isFlow(path):
				if is, err := flow.Is(path); is || err != nil {
					files = append(files, path) // who reads it says what is wrong with it
				} else {
					others = append(others, path)
				}
			}
			return nil
		})
		if err == nil && len(files) == before {
			err = fmt.Errorf("%s contains no flow: a flow is a YAML file that begins with flow: NAME", at)
			if len(others) > 0 {
				err = fmt.Errorf("%w; %w", err, notAFlow(others[len(others)-1]))
			}
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return files, others, nil
}

// buildFlow makes a pack of a flow, named after its file unless out is given.
func buildFlow(cmd *cobra.Command, file, out, sign string) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Name != "output" && f.Name != "sign" && cmd.InheritedFlags().Lookup(f.Name) == nil {
			err = fmt.Errorf("--%s applies to Go jobs, and %s is a flow", f.Name, file)
		}
	})
	if err != nil {
		return err
	}
	out = cmp.Or(out, strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))+pack.Suffix)
	if err := packFlow(file, out, sign); err != nil {
		return err
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), out)
	return err
}

// packFlow makes a pack of the flow in a file, signed with the key in another, if there is one.
func packFlow(path, to, sign string) error {
	f, err := readFlow(path)
	if err != nil {
		return err
	}
	return node.PackFlow(f, to, sign)
}

func checkCommand() *cobra.Command {
	var asJSON, schema bool
	cmd := &cobra.Command{
		Use: "check FLOW.yaml | DIR...", Short: "Validate flow files",
		Long: `Validates flows and reports each error with its line and column. It needs no cluster. To validate a
DAG, use weir dag explain.`,
		Example: `  weir check orders.yaml
  weir check flows --json
  weir check --schema > flow.schema.json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if schema {
				text, err := flow.Schema()
				fmt.Fprintln(cmd.OutOrStdout(), string(text))
				return err
			}
			if len(args) == 0 {
				return errors.New("weir check: name flow files, or a folder that contains them")
			}
			files, others, err := flowFiles(args...)
			if err != nil {
				return err
			}
			for _, path := range others {
				fmt.Fprintf(cmd.ErrOrStderr(), "skipped: %v\n", notAFlow(path))
			}
			all := flow.Faults{}
			for _, path := range files {
				f, err := readFlow(path)
				if err == nil {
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
	return cmd
}

func testCommand() *cobra.Command {
	return &cobra.Command{
		Use: "test FLOW.yaml | DIR...", Short: "Run the tests in flow files", Args: cobra.MinimumNArgs(1),
		Long: `Runs the tests that flows define under tests. Each test feeds its records through the flow's steps
and compares the output with the expected rows. It needs no cluster, broker or database.`,
		Example: `  weir test orders.yaml
  weir test flows`,
		RunE: func(cmd *cobra.Command, args []string) error {
			files, _, err := flowFiles(args...)
			if err != nil {
				return err
			}
			failed := 0
			for _, path := range files {
				var results []flowtest.Result
				f, err := readFlow(path)
				if err == nil {
					results, err = flowtest.Run(f)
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
				if len(results) == 0 {
					return fmt.Errorf("%s has no tests: add tests: [{given: [...], expect: [...]}]", path)
				}
				for _, r := range results {
					if r.Says == "" {
						fmt.Fprintf(cmd.OutOrStdout(), "ok    %s\n", r.Name)
						continue
					}
					failed++
					fmt.Fprintf(cmd.OutOrStdout(), "FAIL  %s (%s:%d)\n      %s\n", r.Name, path, r.Line, strings.ReplaceAll(r.Says, "\n", "\n      "))
				}
			}
			if failed > 0 {
				return exitError{1}
			}
			return nil
		},
	}
}
