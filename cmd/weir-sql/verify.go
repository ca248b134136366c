package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql"
)

// verifyArg is how weir verify asks for its command; it is no statement.
const verifyArg = "verify-view"

// An exitStatus ends the program without a further message.
type exitStatus int

func (e exitStatus) Error() string { return fmt.Sprint("exit status ", int(e)) }

// patience is how long a view may take to catch up with a snapshot of its database. An idle view records its position
// once a minute.
const patience = 90 * time.Second

func verifyCommand() *cobra.Command {
	var o sql.Options
	var version int64
	var strict bool
	kafka := connections{databases: true}
	var as cli.Format
	cmd := &cobra.Command{
		Use:   "weir verify [VIEW | JOB]",
		Short: "Check materialized views against a batch computation of their queries",
		Args:  cobra.MaximumNArgs(1), SilenceUsage: true, SilenceErrors: true,
		Long: `Reads the inputs of a materialized view up to the positions that its last commit reflects, computes
its query with DuckDB, and prints the rows that differ. It allows for bad records, late rows, open
windows, floating-point rounding and ties.

Without an argument, it checks all views of the project or the lake, from the first to the last.
With a job, it checks the views of that job. Both skip the views that no batch query can check, such
as those with MATCH_RECOGNIZE, and say so. That is a failure only if all are skipped.

Two kinds of skipped views get a further check: a continued view from its change onward, and a view
of change data capture against a snapshot of its database. Each view's coverage is shown.

The exit status is 0 if all rows are equal, 3 if some differ, otherwise 4 if a view cannot be
verified, and 1 after any other error. The further checks count like any other. With --strict, the
status is also 4 if a view is skipped, and no further check has compared all of it.`,
		Example: `  weir verify
  weir verify --strict
  weir verify gold.revenue
  weir verify gold.revenue --version 120 -o json`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if !cmd.Flags().Changed("version") {
				version = -1
			} else if len(args) == 0 {
				return errors.New("--version is a version of one view: name that view")
			} else if version < 0 {
				return errors.New("--version is the number of a version, from 0 on: DESCRIBE HISTORY lists them")
			}
			cluster := people.Of(cmd)
			o.Person, o.KnownPerson = cluster.Me, cluster.MeIfKnown
			if o.External, err = kafka.external(cmd, cluster); err != nil {
				return err
			}
			o.External.Connectors = builtin.Connectors() // a snapshot of MySQL needs its driver
			o.Verify = sql.VerifyOptions{Lineage: change.InputsOf, Patience: patience}
			if _, err := findFunctions(cmd, &o); err != nil {
				return err
			}
			s, err := sql.New(cmd.Context(), o)
			if err != nil {
				return err
			}
			all := &verdicts{w: cmd.OutOrStdout(), asJSON: as == "json", strict: strict, counts: map[sql.Verdict]int{}}
			if len(args) == 0 {
				err = all.verifyProject(cmd, s)
			} else {
				err = all.verifyView(cmd, s, args[0], version)
			}
			if err = errors.Join(err, s.Close()); err != nil {
				return err
			}
			return all.status()
		},
	}
	f := cmd.Flags()
	f.Int64Var(&version, "version", 0, "version of the view to verify (default the newest)")
	f.BoolVar(&strict, "strict", false, "also fail if a view is skipped because no batch query can check it")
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

// projectViews returns the views of the project as it was applied to a named cluster, whose lake other projects may
// share. Elsewhere it returns nil, which stands for all views of the lake.
func projectViews(cmd *cobra.Command) (names []string, err error) {
	t := target.Find(cmd, ".")
	if t.Project == nil || !t.Named {
		return nil, nil
	}
	client, err := t.UserClient(0)
	if err == nil {
		err = t.Connect(cmd.Context(), client)
	}
	if err != nil {
		return nil, err
	}
	applied, err := client.Project(cmd.Context(), t.Project.Name)
	if err != nil {
		return nil, fmt.Errorf("cannot list the views of the project %s: %w", t.Project.Name, err)
	}
	for _, r := range applied.Resources {
		for _, o := range r.Outputs {
			if r.Kind == api.JobResource && o.Mode == api.WriteView {
				names = append(names, o.Dataset.Name)
			}
		}
	}
	if names == nil {
		return nil, fmt.Errorf("no job of the project %s has a materialized view on this cluster", t.Project.Name)
	}
	return names, nil
}

// verdicts prints and counts the outcomes of one command.
type verdicts struct {
	w      io.Writer
	asJSON bool
	strict bool
	counts map[sql.Verdict]int

	furtherEqual, furtherDifferent int
	unchecked                      int // views of which all or a part was not compared
	unverified                     int // those of them that were not skipped

	skipsUnsupported bool // the user has not named the views
}

// skipped stands in the text and the counts for the verdict of a view that is not supported.
const skipped sql.Verdict = "skipped"

// rows returns the output for the rows that differ.
func (all *verdicts) rows() sql.Output {
	if all.asJSON {
		return &printer{w: all.w, as: "json"}
	}
	return &printer{w: all.w, as: "table"}
}

func (all *verdicts) verifyView(cmd *cobra.Command, s *sql.Session, name string, version int64) error {
	v, err := s.Verify(cmd.Context(), name, version, all.rows())
	if errors.As(err, new(*sql.NoTableError)) {
		views := target.Find(cmd, ".").TablesOfJob(cmd.Context(), name)
		if views != nil && version >= 0 {
			return fmt.Errorf("--version is a version of one view, and %s is a job: name %s",
				name, strings.Join(views, " or "))
		}
		if views != nil {
			return all.verifyAll(cmd, s, views)
		}
	}
	if err != nil {
		return err
	}
	return all.add(v)
}

func (all *verdicts) verifyProject(cmd *cobra.Command, s *sql.Session) error {
	names, err := projectViews(cmd)
	if err != nil {
		return err
	}
	return all.verifyAll(cmd, s, names)
}

func (all *verdicts) verifyAll(cmd *cobra.Command, s *sql.Session, names []string) error {
	all.skipsUnsupported = true
	if err := s.VerifyAll(cmd.Context(), names, all.rows(), all.add); err != nil || all.asJSON {
		return err
	}
	_, err := fmt.Fprintf(all.w, "%d equal, %d different, %d not verified, %d skipped; "+
		"further checks: %d equal, %d different; %d not fully checked\n",
		all.counts[sql.Equal], all.counts[sql.Different], all.counts[sql.Unverifiable], all.counts[skipped],
		all.furtherEqual, all.furtherDifferent, all.unchecked)
	return err
}

func (all *verdicts) add(v sql.Verification) error {
	verdict := v.Verdict
	if v.Unsupported && all.skipsUnsupported {
		verdict = skipped
	}
	all.counts[verdict]++
	further := cmp.Or(v.Further, new(sql.FurtherCheck))
	switch {
	case further.Verdict == sql.Different:
		all.furtherDifferent++
	case further.Verdict == sql.Equal:
		all.furtherEqual++
	}
	// The newest version stands for a view that is skipped.
	compared := further.Verdict == sql.Equal || further.Verdict == sql.Different
	if v.Verdict == sql.Unverifiable && (!compared || further.Unchecked != nil) && !(verdict == skipped && v.Superseded) {
		all.unchecked++
		if verdict != skipped {
			all.unverified++
		}
	}
	if all.asJSON {
		return json.NewEncoder(all.w).Encode(v)
	}
	text := fmt.Sprintf("%s: version %d of %s", verdict, v.Version, v.Name)
	switch {
	case v.Version < 0: // it could not be opened
		text = fmt.Sprintf("%s: %s", v.Verdict, v.Name)
	case v.Verdict == sql.Equal && len(v.Allowed) > 0:
		text += fmt.Sprintf(" has %d rows, which are those of its query with the exceptions below", v.Rows)
	case v.Verdict == sql.Equal:
		text += fmt.Sprintf(" has the %d rows of its query", v.Rows)
	case v.Verdict == sql.Different:
		text += fmt.Sprintf(" has %d rows, and %d differ from those of its query", v.Rows, v.Differences)
	}
	if v.Reason != "" {
		text += ": " + v.Reason
	}
	text += line("allowed for", v.Allowed...)
	if c := v.Further; c != nil {
		outcome := string(c.Verdict)
		if c.Verdict == sql.Different {
			outcome = fmt.Sprintf("%d rows differ", c.Differences)
		}
		text += line(c.Kind+" check", outcome+": "+c.Checked+c.Reason) + line("allowed for", c.Allowed...) +
			line("not checked", c.Unchecked...)
	}
	if c := v.Coverage; c != nil {
		text += line("coverage", string(c.State))
		for _, e := range c.Exceptions {
			text += line("exception", e.String())
		}
		text += line("unknown because", c.Unknown)
	}
	_, err := fmt.Fprintln(all.w, text)
	return err
}

// line returns a further line of a verdict, or "" if it has nothing to say.
func line(label string, items ...string) string {
	text := strings.Join(items, "; ")
	if text == "" {
		return ""
	}
	return "\n" + label + ": " + text
}

// status returns the exit status of the worst verdict.
func (all *verdicts) status() error {
	switch {
	case all.counts[sql.Different]+all.furtherDifferent > 0:
		return exitStatus(3)
	case all.unverified > 0, all.unchecked > 0 && (all.strict || all.counts[sql.Equal]+all.furtherEqual == 0):
		return exitStatus(4)
	}
	return nil
}
