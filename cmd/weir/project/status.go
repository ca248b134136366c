package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/review"
	"github.com/weirstream/weir/project/advice"
	"github.com/weirstream/weir/project/bill"
	"github.com/weirstream/weir/project/lineage"
)

func statusCommand(c *client.Conn) *cobra.Command {
	var name, accept string
	var history bool
	cmd := &cobra.Command{
		Use: "status [DATASET | JOB | DAG ...]", Short: "Show what is broken in a project, and what is stale because of it",
		Long: `Shows what is broken, with its cause and a command that helps, and then the freshness, lag, dead
letters and late rows of each dataset. It exits with status 1 if something is broken.

It also shows findings, which say that data seems wrong, and what could not be checked. A finding
counts as broken until it ends or is accepted, unless the project has findings: warn.

It shows the project of the current folder, or else all projects of the cluster. With names, it
shows only those datasets, or the outputs of those jobs and DAGs, and the problems that affect them.`,
		Example: `  weir status
  weir status gold.revenue -o json
  weir status --accept shop/nulls/silver.orders/coupon
  weir status --project shop --history`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if name == "" && c.Target.Project != nil {
				name = c.Target.Project.Name
			}
			if accept != "" {
				return acceptFinding(ctx, c, accept)
			}
			if !history {
				return showStatus(ctx, c, name, args)
			}
			if name == "" || len(args) > 0 {
				return errors.New("--history is about one whole project: run it in the project's folder or with --project, and without names")
			}
			return showApplies(ctx, c, name)
		},
	}
	cmd.Flags().StringVar(&name, "project", "", "project to show, instead of that of the current folder")
	cmd.Flags().BoolVar(&history, "history", false, "list who applied which commit of the project, and when")
	cmd.Flags().StringVar(&accept, "accept", "", "id of a finding whose data is the new normal")
	cmd.MarkFlagsMutuallyExclusive("accept", "history")
	return cmd
}

func acceptFinding(ctx context.Context, c *client.Conn, id string) error {
	project, _, _ := strings.Cut(id, "/")
	request := api.AcceptFindingRequest{ID: id}
	if err := c.API.AcceptFinding(ctx, project, request); err != nil {
		return err
	}
	return c.Print(request, func(w io.Writer) { fmt.Fprintf(w, "Accepted as the new normal: %s\n", id) })
}

func showApplies(ctx context.Context, c *client.Conn, name string) error {
	h, err := c.API.ProjectHistory(ctx, name)
	if err != nil {
		return err
	}
	return c.Print(h, func(w io.Writer) {
		fmt.Fprintln(w, "REVISION\tAT\tENVIRONMENT\tSTATE\tCOMMIT\tUSER\tTOKEN\tRESOURCES\tFILES")
		for i, r := range slices.Backward(h.Revisions) {
			if i > 0 && r.State == api.Applying {
				if next := h.Revisions[i-1]; next.Files == r.Files && next.Commit == r.Commit && next.User == r.User {
					continue // the same apply, or its repetition, has a later record
				}
				r.State = "interrupted"
			}
			commit := fmt.Sprintf("%.12s", cmp.Or(r.Commit, "-"))
			if r.Dirty {
				commit += " with changes"
			}
			files := fmt.Sprintf("%.8s", cmp.Or(r.Files, "-"))
			if r.Restores != 0 {
				files += fmt.Sprintf(" of revision %d", r.Restores)
			}
			if r.Partial {
				files += " in part"
			}
			fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\t%s\t%d\t%s\n", r.Revision, r.At.Format(time.RFC3339), r.Environment,
				r.State, commit, cmp.Or(r.User, "-"), cmp.Or(r.By, "-"), r.Resources, files)
		}
	})
}

// showStatus prints the status of a project, or of all if name is empty.
func showStatus(ctx context.Context, c *client.Conn, name string, args []string) error {
	all, err := c.API.Projects(ctx)
	if err != nil {
		return err
	}
	names := []string{name}
	if name == "" {
		names = nil
		for _, p := range all.Projects {
			names = append(names, p.Name)
		}
	}
	if names == nil {
		return errors.New("the cluster has no project: weir apply creates one, and weir list shows jobs that belong to none")
	}
	var report struct {
		Projects []api.ProjectStatus `json:"projects"`
	}
	for _, name := range names {
		s, err := c.API.ProjectStatus(ctx, name)
		if err != nil {
			return err
		}
		report.Projects = append(report.Projects, s)
	}
	if len(args) > 0 {
		if report.Projects, err = narrowStatus(report.Projects, all.Projects, args); err != nil {
			return err
		}
	}
	err = c.Print(report, func(w io.Writer) {
		for i, s := range report.Projects {
			if i > 0 {
				fmt.Fprintln(w)
			}
			printStatus(w, s)
		}
	})
	if err == nil && slices.ContainsFunc(report.Projects, func(s api.ProjectStatus) bool { return len(s.Problems) > 0 }) {
		return cli.ExitError{Code: 1}
	}
	return err
}

// narrowStatus keeps the datasets that some names stand for, and the problems of those, of what they are computed from,
// and of whole projects.
func narrowStatus(all []api.ProjectStatus, projects []api.Project, names []string) (kept []api.ProjectStatus, err error) {
	var shown, everywhere []api.Resource
	for _, p := range projects {
		everywhere = append(everywhere, p.Resources...)
		if slices.ContainsFunc(all, func(s api.ProjectStatus) bool { return s.Project == p.Name }) {
			shown = append(shown, p.Resources...)
		}
	}
	graph := lineage.NewGraph(shown)
	var chosen []api.Dataset
	for _, name := range names {
		d, err := graph.Resolve(name)
		if err == nil {
			chosen = append(chosen, d)
		}
		for _, r := range shown { // a job and a dataset may have one name
			isNamed := r.Name == name || err != nil && name != "" && r.Alias == name
			if isNamed && (r.Kind == api.JobResource || r.Kind == api.DAGResource) {
				err = nil
				for _, o := range r.Outputs {
					chosen = append(chosen, o.Dataset)
				}
			}
		}
		if err != nil {
			return nil, err
		}
	}
	matters := map[api.Dataset]bool{}
	for _, d := range append(lineage.NewGraph(everywhere).Upstream(chosen...), chosen...) {
		matters[d] = true
	}
	for _, s := range all {
		s.Datasets = slices.DeleteFunc(s.Datasets, func(d api.DatasetStatus) bool { return !slices.Contains(chosen, d.Dataset) })
		unrelated := func(p api.Problem) bool {
			ofAll := p.Kind == api.ApplyUnfinished || p.Kind == api.StoreUnavailable
			return !(ofAll && len(s.Datasets) > 0 || slices.Contains(names, cmp.Or(p.Job, p.DAG)) ||
				slices.ContainsFunc(p.Datasets, func(d api.Dataset) bool { return matters[d] }) ||
				slices.ContainsFunc(s.Datasets, func(d api.DatasetStatus) bool { return d.Because == p.ID }))
		}
		s.Problems, s.Findings = slices.DeleteFunc(s.Problems, unrelated), slices.DeleteFunc(s.Findings, unrelated)
		if s.Cost != nil {
			s.Cost = bill.Sum(slices.DeleteFunc(s.Cost.Jobs, func(j api.JobCost) bool {
				writes := func(d api.DatasetStatus) bool { return slices.Contains(d.Jobs, j.Job) }
				return !slices.ContainsFunc(s.Datasets, writes)
			}))
		}
		if len(s.Datasets)+len(s.Problems) > 0 || len(all) == 1 {
			kept = append(kept, s)
		}
	}
	return kept, nil
}

func printStatus(w io.Writer, s api.ProjectStatus) {
	fmt.Fprintf(w, "project %s, environment %s, applied %s", s.Project, s.Environment, timeAgo(s.Applied, s.At))
	if s.Commit != "" {
		fmt.Fprintf(w, " from commit %.12s", s.Commit)
	}
	fmt.Fprint(w, "\n\n")
	affected := map[string]map[api.DatasetState][]string{}
	for _, p := range s.Problems {
		affected[p.ID] = map[api.DatasetState][]string{}
	}
	for _, d := range s.Datasets {
		if of := affected[d.Because]; of != nil {
			of[d.State] = append(of[d.State], d.Dataset.String())
		}
	}
	for _, p := range s.Problems {
		printProblem(w, "BROKEN", p, s, affected[p.ID])
	}
	for _, p := range s.Findings {
		printProblem(w, "FINDING", p, s, nil)
	}
	if len(s.Problems)+len(s.Findings) == 0 {
		fmt.Fprint(w, "Nothing is broken.\n\n")
	}
	printDatasets(w, s)
	(&review.Page{W: w}).Cost(s.Cost)
}

// printProblem prints a problem or a finding. affected has the datasets whose state it decides.
func printProblem(w io.Writer, label string, p api.Problem, s api.ProjectStatus, affected map[api.DatasetState][]string) {
	fmt.Fprint(w, label, ": ", p.Summary)
	if p.Project != s.Project {
		fmt.Fprint(w, ", in project ", p.Project)
	}
	fmt.Fprintln(w)
	line := func(name, text string) {
		if text != "" {
			fmt.Fprintf(w, "  %s:\t%s\n", name, text)
		}
	}
	names := func(datasets []api.Dataset) (all []string) {
		for _, d := range datasets {
			all = append(all, d.String())
		}
		return all
	}
	line("since", timeAgo(p.Since, s.At))
	line("cause", p.Cause)
	if affected == nil {
		line("affects", someNames(names(p.Datasets)))
		line("downstream", someNames(names(p.Downstream)))
	}
	line("affects", someNames(affected[api.DatasetBroken]))
	line("stale", someNames(affected[api.DatasetStale]))
	line("try", p.Help)
	env := ""
	if s.Environment != api.DevEnvironment {
		env = " --env " + s.Environment
	}
	if p.SampleQuery != "" {
		line("samples", "weir sql --dialect spark "+advice.ShellWord(p.SampleQuery)+env)
	}
	if p.Acceptable {
		line("accept", "weir status --accept "+advice.ShellWord(p.ID)+env)
	}
	fmt.Fprintln(w)
}

func printDatasets(w io.Writer, s api.ProjectStatus) {
	figure := func(n *int64) string {
		if n == nil {
			return "-"
		}
		return strconv.FormatInt(*n, 10)
	}
	unknown, reasons := map[string][]string{}, []string(nil)
	heading, cells := lagColumns(s.Datasets)
	fmt.Fprintln(w, "DATASET\tSTATE\tUPDATED\tLAG\tDEAD LETTERS\tLATE ROWS\tWRITTEN BY"+heading)
	for _, d := range s.Datasets {
		updated, lag := cmp.Or(timeAgo(d.Updated, s.At), "-"), figure(d.Lag)
		if d.Empty {
			updated = "never"
		} else if d.Earlier {
			updated = "over " + updated
		}
		if d.LagBytes != nil {
			lag = strings.TrimPrefix(lag+" + ", "- + ") + figure(d.LagBytes) + " bytes"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s%s\n", d.Dataset, d.State, updated, lag, figure(d.DeadLetters),
			figure(d.LateRows), cmp.Or(someNames(slices.Concat(d.Jobs, d.DAGs)), "-"), cells(d))
		if d.Unknown != "" {
			if unknown[d.Unknown] == nil {
				reasons = append(reasons, d.Unknown)
			}
			unknown[d.Unknown] = append(unknown[d.Unknown], d.Dataset.String())
		}
	}
	for _, d := range s.Datasets {
		if d.Note != "" {
			fmt.Fprintf(w, "Note: %s\n", d.Note)
		}
	}
	printCoverage(w, s.Datasets)
	printAudits(w, s)
	printUnchecked(w, s.Datasets)
	if len(s.RemovedViews) > 0 {
		fmt.Fprintf(w, "Removed views, which are no longer updated: %s\n", someNames(s.RemovedViews))
	}
	if len(s.IdleJobs) > 0 {
		fmt.Fprintf(w, "Idle jobs, which have no new input: %s\n", someNames(s.IdleJobs))
	}
	if len(s.SickNodes) > 0 {
		fmt.Fprintf(w, "Sick task managers, which cannot write to their disks (see weir nodes): %s\n", someNames(s.SickNodes))
	}
	client.PrintOlderEngines(w, s.OlderEngines)
	for _, reason := range reasons {
		fmt.Fprintf(w, "Figures of %s are missing: %s\n", someNames(unknown[reason]), cli.FirstLine(reason))
	}
}

// lagColumns returns the last two columns, unless they would be empty.
func lagColumns(all []api.DatasetStatus) (heading string, cells func(api.DatasetStatus) string) {
	if slices.ContainsFunc(all, func(d api.DatasetStatus) bool { return d.EndToEndLag != nil || d.FreshnessGoal != 0 }) {
		return "\tEND-TO-END LAG\tGOAL", lagAndGoal
	}
	return "", func(api.DatasetStatus) string { return "" }
}

func lagAndGoal(d api.DatasetStatus) string {
	lag, goal := "-", "-"
	if d.FreshnessGoal != 0 {
		goal = d.FreshnessGoal.String()
	}
	if d.EndToEndLag != nil {
		lag = d.EndToEndLag.Round(100 * time.Millisecond).String()
		if d.FreshnessGoal != 0 && *d.EndToEndLag > d.FreshnessGoal {
			goal += " (missed)"
		}
	}
	return "\t" + lag + "\t" + goal
}

func someNames(names []string) string {
	const most = 8
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// timeAgo says roughly how long before now something was. It returns "" for the zero time.
func timeAgo(at, now time.Time) string {
	switch d := max(0, now.Sub(at)); {
	case at.IsZero():
		return ""
	case d < 2*time.Minute:
		return fmt.Sprintf("%ds ago", d/time.Second)
	case d < 2*time.Hour:
		return fmt.Sprintf("%dm ago", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh ago", d/time.Hour)
	default:
		return fmt.Sprintf("%dd ago", d/(24*time.Hour))
	}
}

// printCoverage names each dataset that is not known to equal its query.
func printCoverage(w io.Writer, datasets []api.DatasetStatus) {
	unknown := map[string][]string{}
	for _, d := range datasets {
		c := cmp.Or(d.Coverage, new(api.Coverage))
		for _, e := range c.Exceptions {
			fmt.Fprintf(w, "Exception in %s, %s\n", d.Dataset, e)
		}
		if c.Unknown != "" {
			unknown[c.Unknown] = append(unknown[c.Unknown], d.Dataset.String())
		}
	}
	for _, why := range slices.Sorted(maps.Keys(unknown)) {
		fmt.Fprintf(w, "Unknown coverage, because %s: %s\n", why, someNames(unknown[why]))
	}
}

// printUnchecked names what could not have led to a finding, so that the lack of one is not taken for success.
func printUnchecked(w io.Writer, datasets []api.DatasetStatus) {
	unchecked := map[string][]string{}
	for _, d := range datasets {
		for _, what := range d.Unchecked {
			unchecked[what] = append(unchecked[what], d.Dataset.String())
		}
	}
	for _, what := range slices.Sorted(maps.Keys(unchecked)) {
		fmt.Fprintf(w, "Not checked in %s: %s\n", someNames(unchecked[what]), what)
	}
}
