package dag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/dagfolder"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A dagSync does the work of weir dag sync and weir dag submit. It implements dagfolder.Submitter.
type dagSync struct {
	c                  *client.Conn
	reader             source.DAGReader
	sync               dagfolder.Sync
	repository         dagfolder.Repository // without a URL for a local folder
	keyFile, subfolder string
	every              time.Duration
}

// A syncReport is the outcome of one pass.
type syncReport struct {
	Source  string             `json:"source"`
	Commit  string             `json:"commit,omitempty"`
	DryRun  bool               `json:"dry_run,omitempty"`
	Changes []dagfolder.Change `json:"changes"`

	warnings, notes []string
}

func (s *dagSync) flags(cmd *cobra.Command) {
	s.reader.AddSecretsFlag()
	f := cmd.Flags()
	f.StringVar(&s.keyFile, "sign", "", "sign the DAGs, and the jobs that are built for them, with the private key in this file, created by weir key new")
	f.StringVar(&s.sync.Source, "source", "", "name under which a folder owns its DAGs (default: its absolute path, or its git URL)")
	f.BoolVar(&s.sync.Replace, "replace", false, "take over DAGs of the same name from another source, with their history")
}

func syncCommand(c *client.Conn) *cobra.Command {
	s := dagSync{c: c, sync: dagfolder.Sync{Retire: true}}
	cmd := &cobra.Command{
		Use: "sync FOLDER | URL", Short: "Keep the cluster in step with a folder or git repository of DAGs", Args: cobra.ExactArgs(1),
		Long: `Submits the new and changed DAGs of a folder or a git repository. A DAG whose file is gone is
retired: it is no longer scheduled, keeps its history, and comes back with its file. A broken file
does not block the others, and its earlier DAGs stay. Paused DAGs stay paused.`,
		Example: `  weir dag sync dags --dry-run
  weir dag sync https://example.com/data/pipelines.git --ref main --subfolder dags --every 1m`,
		RunE: func(cmd *cobra.Command, args []string) error { return s.run(cmd.Context(), args[0]) },
	}
	s.reader.AddAirflowFlags(cmd)
	s.flags(cmd)
	f := cmd.Flags()
	f.StringVar(&s.repository.Ref, "ref", "", "branch, tag or full commit id of a git URL (default: the default branch)")
	f.StringVar(&s.subfolder, "subfolder", "", "folder of the DAGs in a git repository (default: its top)")
	f.DurationVar(&s.every, "every", 0, "keep running, and sync again after this interval (default: sync once)")
	f.BoolVar(&s.sync.Prune, "prune", false, "remove the DAGs whose files are gone, with their history")
	f.BoolVar(&s.sync.DryRun, "dry-run", false, "only show what would change")
	return cmd
}

// locate checks the flags against a folder or a URL, and returns the default name of the source.
func (s *dagSync) locate(from string) (string, error) {
	switch isURL := dagfolder.IsGitURL(from); {
	case s.every != 0 && s.every < time.Second:
		return "", fmt.Errorf("--every %s: want 1s or more", s.every)
	case !isURL && s.repository.Ref+s.subfolder != "":
		return "", errors.New("--ref and --subfolder are for a git URL: write a local repository as file:///PATH")
	case !isURL:
		return filepath.Abs(from)
	case s.subfolder != "" && !filepath.IsLocal(s.subfolder):
		return "", fmt.Errorf("--subfolder %s: want a relative path inside the repository", s.subfolder)
	}
	s.repository.URL, s.subfolder = from, filepath.Clean(s.subfolder)
	if s.subfolder == "." {
		return s.repository.Name(), nil
	}
	return s.repository.Name() + "//" + filepath.ToSlash(s.subfolder), nil
}

func (s *dagSync) run(ctx context.Context, from string) error {
	name, err := s.locate(from)
	if err != nil {
		return err
	}
	defer s.repository.Close()
	s.sync.Cluster, s.sync.Submitter, s.sync.Source = s.c.API, s, cmp.Or(s.sync.Source, name)
	report, err := s.pass(ctx, from)
	if err == nil {
		err = s.show(report)
	}
	switch failures := dagfolder.Failures(report.Changes); {
	case err != nil:
		return err
	case s.every > 0:
		return s.repeat(ctx, from, report)
	case failures > 0:
		return fmt.Errorf("not all DAGs are up to date (errors: %d)", failures)
	case len(report.Changes) == 0 && !s.sync.Retire:
		return fmt.Errorf("%s has no DAGs: weir dag check %[1]s shows what each file is", from)
	}
	return nil
}

// repeat syncs until the command is interrupted. It shows only the passes that differ from the one before.
func (s *dagSync) repeat(ctx context.Context, from string, last syncReport) error {
	for clock.Sleep(ctx, clock.Wall(), s.every) == nil {
		report, err := s.pass(ctx, from)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			s.reader.Report("warning", []string{fmt.Sprintf("the sync failed, and is tried again in %s: %v", s.every, err)})
		case len(report.only(dagfolder.Unchanged, dagfolder.Keep, dagfolder.Fail)) < len(report.Changes),
			!slices.Equal(report.only(dagfolder.Fail), last.only(dagfolder.Fail)):
			last = report
			if err := s.show(report); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r syncReport) only(actions ...dagfolder.Action) []dagfolder.Change {
	return slices.DeleteFunc(slices.Clone(r.Changes), func(c dagfolder.Change) bool { return !slices.Contains(actions, c.Action) })
}

func (s *dagSync) pass(ctx context.Context, dir string) (report syncReport, err error) {
	report = syncReport{Source: s.sync.Source, DryRun: s.sync.DryRun}
	var checkout string
	if s.repository.URL != "" {
		if checkout, report.Commit, err = s.repository.Fetch(ctx); err != nil {
			return report, err
		}
		dir = filepath.Join(checkout, s.subfolder)
		if !source.IsFolder(dir) {
			return report, fmt.Errorf("commit %.12s of %s has no folder %s: check --subfolder", report.Commit, s.repository.Name(), s.subfolder)
		}
		if _, err := os.Stat(filepath.Join(checkout, ".gitmodules")); err == nil {
			report.warnings = []string{"submodules are not fetched: if DAGs need them, clone the repository and sync the folder"}
		}
	}
	if _, inProject := config.Locate(dir); inProject {
		return report, fmt.Errorf("%s is a project or a part of one: deploy it with weir apply", report.Source)
	}
	folder, err := s.reader.ReadFolder(ctx, dir, checkout)
	if err != nil {
		return report, err
	}
	report.warnings = append(report.warnings, folder.Warnings...)
	for _, f := range folder.Files {
		report.warnings = append(report.warnings, f.Warnings...)
		for _, note := range f.Notes {
			report.notes = append(report.notes, f.Path+": "+note)
		}
	}
	report.Changes, err = s.sync.Run(ctx, folder)
	if s.sync.Prune && (len(folder.With(dagfolder.Runs)) == 0 || dagfolder.Failures(report.Changes) > 0) {
		report.warnings = append(report.warnings, "--prune removes DAGs only while the folder has some, and no errors")
	}
	return report, err
}

func (s *dagSync) show(r syncReport) error {
	s.reader.Report("warning", r.warnings)
	s.reader.Report("note", r.notes)
	return s.c.Print(r, func(w io.Writer) {
		for _, c := range r.Changes {
			if c.DAG == "" {
				fmt.Fprintf(w, "%-8s %s\n", c.Action, c.File)
			} else if c.Action != dagfolder.Unchanged {
				fmt.Fprintf(w, "%-8s %s (%s)\n", c.Action, c.DAG, c.File)
			}
			printIndented(w, c.Error)
		}
		if r.Commit != "" {
			r.Source += fmt.Sprintf(" at %.12s", r.Commit)
		}
		verb := "changed"
		if r.DryRun {
			verb = "would change"
		}
		same, failed := len(r.only(dagfolder.Unchanged, dagfolder.Keep)), dagfolder.Failures(r.Changes)
		fmt.Fprintf(w, "%s: %d %s, %d unchanged, %d failed\n", r.Source, len(r.Changes)-same-failed, verb, same, failed)
	})
}

// Inputs implements dagfolder.Submitter.
func (s *dagSync) Inputs(ctx context.Context, d *schedule.DAG, dir string) ([]string, error) {
	signed := *d
	if err := deploy.SignDAG(&signed, s.keyFile); err != nil {
		return nil, err
	}
	sums, err := jobSums(ctx, deploy.New(s.c).Compiler(io.Discard), d, dir)
	return append(sums, signed.SignedBy), err
}

// Submit implements dagfolder.Submitter.
func (s *dagSync) Submit(ctx context.Context, d *schedule.DAG, dir string) error {
	return deploy.New(s.c).SubmitDAG(ctx, s.reader.Cmd.ErrOrStderr(), d, nil, dir, s.keyFile)
}

// jobSums builds the jobs of a DAG's tasks, and returns the checksums of their packs.
func jobSums(ctx context.Context, jobs source.Compiler, d *schedule.DAG, dir string) (sums []string, err error) {
	for _, t := range d.Tasks {
		if t.Job == nil {
			continue
		}
		path, remove, err := jobs.PackOf(ctx, source.JobPath(dir, t.Job), "")
		if err != nil {
			return nil, fmt.Errorf("task %s: %w", t.Name, err)
		}
		m, err := pack.Open(path)
		remove()
		if err != nil {
			return nil, fmt.Errorf("task %s: %w", t.Name, err)
		}
		sums = append(sums, m.Sum)
	}
	return sums, nil
}
