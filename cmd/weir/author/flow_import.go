package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/from"
)

// ofAgent is a line that each configuration of a Flume agent has.
var ofAgent = regexp.MustCompile(`(?m)^[ \t]*[^#!\s.=:]+\.sources[ \t]*[=:]`)

// isFlume tells whether a file is the configuration of a Flume agent, by its name or by what it has.
func isFlume(path string) bool {
	ext := strings.ToLower(filepath.Ext(path))
	if ext == ".conf" || ext == ".properties" {
		return true
	}
	text, err := os.ReadFile(path)
	return err == nil && ofAgent.Match(text)
}

// importFlows makes flows of the file of another program. All are read: what is made passes weir check.
func importFlows(path, agent string) (*from.Result, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var made *from.Result
	if isFlume(path) {
		made, err = from.Flume(path, text, agent)
	} else {
		made, err = from.NiFi(path, text)
	}
	if err != nil {
		return nil, err
	}
	for _, f := range made.Flows {
		if _, err := flow.Parse(path+", as the flow "+f.Name, f.Text); err != nil {
			return nil, fmt.Errorf("%w\n%s", err, f.Text)
		}
	}
	return made, nil
}

func flowCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "flow", Short: "Convert NiFi and Flume configurations to flows",
		Long: `Converts the configurations of other systems to flow files. To work with flows themselves, use weir
check, weir test, weir explain and weir run.`,
		Example: `  weir flow import flume.conf`,
	}
	var out, agent string
	imports := &cobra.Command{
		Use: "import FILE", Short: "Convert a NiFi flow definition or a Flume agent to flows", Args: cobra.ExactArgs(1),
		Long: `Reads a NiFi flow definition, registry snapshot or XML template, or the configuration of a Flume agent
(.conf, .properties), and prints the equivalent flows.

If the file uses something that flows cannot do, the command reports it with its line and fails. For
NiFi it still writes the flows, with a placeholder for each such part, which weir check rejects.
Settings that do not change the records are reported and ignored.`,
		Example: `  weir flow import nifi-flow.json -o flows
  weir flow import flume.conf --agent a1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			made, err := importFlows(args[0], agent)
			draft, incomplete := errors.AsType[*from.DraftError](err)
			if incomplete {
				made = draft.Result
			} else if err != nil {
				return err
			}
			for _, n := range made.Notes {
				fmt.Fprintln(cmd.ErrOrStderr(), n)
			}
			for _, key := range slices.Sorted(maps.Keys(made.Settings)) {
				value := made.Settings[key]
				if strings.HasSuffix(key, "password") {
					value = "..."
				}
				fmt.Fprintf(cmd.ErrOrStderr(), "the flows need --set '%s=%s'\n", key, value)
			}
			if err := writeFlows(cmd.OutOrStdout(), made.Flows, out); err != nil || !incomplete {
				return err
			}
			return fmt.Errorf("these flows are drafts with placeholders to replace: %s\n%w", strings.Join(draft.Drafts, ", "), draft)
		},
	}
	imports.Flags().StringVarP(&out, "output", "o", "", "folder to write one file per flow to (default: print the flows)")
	imports.Flags().StringVar(&agent, "agent", "", "name of the Flume agent to convert, if the file defines several")
	cmd.AddCommand(imports)
	return cmd
}

// writeFlows writes a file of each flow to a folder, or all to w.
func writeFlows(w io.Writer, flows []from.Flow, dir string) error {
	for i, f := range flows {
		if dir == "" {
			if i > 0 {
				fmt.Fprintln(w, "---")
			}
			if _, err := w.Write(f.Text); err != nil {
				return err
			}
			continue
		}
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		path := filepath.Join(dir, f.Name+".yaml")
		if err := os.WriteFile(path, f.Text, 0o644); err != nil {
			return err
		}
		if w != nil {
			fmt.Fprintln(w, path)
		}
	}
	return nil
}
