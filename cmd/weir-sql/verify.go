package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/sql"
)

// verifyArg is how weir verify asks for its command; it is no statement.
const verifyArg = "verify-view"

// An exitStatus ends the program without a further message.
type exitStatus int

func (e exitStatus) Error() string { return fmt.Sprint("exit status ", int(e)) }

var verdictStatus = map[sql.Verdict]error{sql.Different: exitStatus(3), sql.Unverifiable: exitStatus(4)}

func verifyCommand() *cobra.Command {
	var o sql.Options
	var version int64
	var kafka connections
	var as cli.Format
	cmd := &cobra.Command{
		Use: "weir verify VIEW", Short: "Check a materialized view against a batch computation of its query", Args: cobra.ExactArgs(1),
		SilenceUsage: true, SilenceErrors: true,
		Long: `Reads the inputs of a materialized view up to the positions that its last commit reflects, computes
its query with DuckDB, and prints the rows that differ. It allows for bad records, late rows, open
windows, floating-point rounding and ties.

The exit status is 0 if the rows are equal, 3 if they differ, 4 if the view cannot be verified, and
1 after any other error.`,
		Example: `  weir verify gold.revenue
  weir verify gold.revenue --version 120 -o json`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if !cmd.Flags().Changed("version") {
				version = -1
			} else if version < 0 {
				return errors.New("--version is the number of a version, from 0 on: DESCRIBE HISTORY lists them")
			}
			cluster := people.Of(cmd)
			o.Person = cluster.Me
			if o.External, err = kafka.external(cmd, cluster); err != nil {
				return err
			}
			if _, err := findFunctions(cmd, &o); err != nil {
				return err
			}
			s, err := sql.New(cmd.Context(), o)
			if err != nil {
				return err
			}
			rows := &printer{w: cmd.OutOrStdout(), as: "table"}
			if as == "json" {
				rows.as = "json"
			}
			v, err := s.Verify(cmd.Context(), args[0], version, rows)
			if err = errors.Join(err, s.Close()); err != nil {
				return err
			}
			if as == "json" {
				err = json.NewEncoder(cmd.OutOrStdout()).Encode(v)
			} else {
				err = sayVerdict(cmd.OutOrStdout(), args[0], v)
			}
			if err != nil {
				return err
			}
			return verdictStatus[v.Verdict]
		},
	}
	f := cmd.Flags()
	f.Int64Var(&version, "version", 0, "version of the view to verify (default the newest)")
	f.StringVar(&o.Memory, "memory", "", "memory that the computation may use before it spills to disk (default 1GiB)")
	f.StringVar(&o.Temp, "temp", "", "folder for data that is spilled to disk")
	f.DurationVar(&o.Timeout, "timeout", 0, "give up after this time, such as 10m")
	cli.AddFormat(cmd, &as)
	kafka.addFlags(cmd)
	target.NeedLake(cmd, &o.Lake)
	cli.SayUsage(cmd)
	cli.AcceptDays(cmd)
	return cmd
}

func sayVerdict(w io.Writer, name string, v sql.Verification) error {
	text := fmt.Sprintf("%s: version %d of %s", v.Verdict, v.Version, name)
	switch v.Verdict {
	case sql.Equal:
		text += fmt.Sprintf(" has the %d rows of its query", v.Rows)
	case sql.Different:
		text += fmt.Sprintf(" has %d rows, and %d differ from those of its query", v.Rows, v.Differences)
	case sql.Unverifiable:
		text += ": " + v.Reason
	}
	if v.Allowed != nil {
		text += "\nallowed for: " + strings.Join(v.Allowed, "; ")
	}
	_, err := fmt.Fprintln(w, text)
	return err
}
