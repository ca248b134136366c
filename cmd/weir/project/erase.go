package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project/erase"
)

// An eraser is one run of weir erase.
type eraser struct {
	*client.Conn
	project, from    string
	dry, yes, report bool
	resume           int64
}

func eraseCommand(c *client.Conn) *cobra.Command {
	e := &eraser{Conn: c}
	cmd := &cobra.Command{
		Use: "erase IDENTITY=VALUE...", Short: "Erase people from the tables, state and history of a project",
		Long: `Deletes the rows of some people wherever the identities of weir.yaml and their lineage lead, and
purges old files, checkpoints and logs. It shows its plan first. At the end it searches everything
that Weir stores, and reports what it has found or could not search. Either makes it exit with 1,
unless weir.yaml has erasure: warn.

This cannot be undone, and it ends time travel to earlier versions. Each affected job pauses, so
erase many people at a time. The cluster continues if the command is interrupted.`,
		Example: `  weir erase customer=u7 card=k3 --dry-run
  weir erase --from requests.txt --yes
  weir erase --report 3`,
		RunE: func(cmd *cobra.Command, args []string) error { return e.run(cmd, args) },
	}
	f := cmd.Flags()
	f.StringVar(&e.project, "project", "", "project to erase from, instead of that of the current folder")
	f.StringVar(&e.from, "from", "", "file with one IDENTITY=VALUE on each line, or - for standard input")
	f.BoolVar(&e.dry, "dry-run", false, "show the plan, and change nothing")
	f.BoolVarP(&e.yes, "yes", "y", false, "do not ask before erasing")
	f.Int64Var(&e.resume, "resume", 0, "continue the erasure with this id, and wait for it")
	f.BoolVar(&e.report, "report", false, "show the reports of all erasures, or of those whose ids follow")
	cmd.MarkFlagsMutuallyExclusive("resume", "report", "from")
	cmd.MarkFlagsMutuallyExclusive("resume", "report", "dry-run")
	return cmd
}

func (e *eraser) run(cmd *cobra.Command, args []string) error {
	ctx := cmd.Context()
	if e.project == "" && e.Target.Project != nil {
		e.project = e.Target.Project.Name
	}
	switch {
	case e.project == "":
		return errors.New("an erasure belongs to a project: run the command in its folder, or with --project")
	case e.report:
		return e.showReports(ctx, args)
	case e.resume != 0 && len(args) > 0:
		return errors.New("--resume continues with the people that the erasure has: leave out the values")
	case e.resume != 0:
		if _, err := e.API.ResumeErasure(ctx, e.project, e.resume); err != nil {
			return err
		}
		return e.await(ctx, e.resume)
	}
	values, places, err := e.readValues(cmd.InOrStdin(), args)
	if err != nil {
		return err
	}
	p, err := e.API.Project(ctx, e.project)
	if err != nil {
		return err
	}
	request := api.ErasureRequest{Values: values, Revision: p.Revision, DryRun: true}
	plan, err := e.API.Erase(ctx, e.project, request)
	if err != nil {
		return err
	}
	places.Locate(&plan)
	if e.dry {
		return e.Print(plan, func(w io.Writer) { erase.Describe(w, plan) })
	}
	erase.Describe(cmd.ErrOrStderr(), plan)
	if !e.yes && !cli.Consents(cmd) {
		return errors.New("nothing was changed, because an erasure cannot be undone: " +
			"read the plan, and give --yes to carry it out")
	}
	request.DryRun = false
	begun, err := e.API.Erase(ctx, e.project, request)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "\nErasure %d has begun. It continues if this command is interrupted.\n", begun.ID)
	return e.await(ctx, begun.ID)
}

// readValues returns those of the arguments and of --from, by identity. Its errors quote none.
func (e *eraser) readValues(stdin io.Reader, args []string) (_ map[string][]string, _ erase.Places, err error) {
	var text []byte
	if e.from == "-" {
		text, err = io.ReadAll(stdin)
	} else if e.from != "" {
		text, err = os.ReadFile(e.from)
	}
	if err == nil {
		text, err = charset.Decode(e.from, text)
	}
	if err != nil {
		return nil, nil, err
	}
	return erase.ParseValues(args, string(text))
}

// find returns the erasures with some ids, or all of them.
func (e *eraser) find(ctx context.Context, ids ...string) (found []api.Erasure, err error) {
	var all []api.Erasure
	err = e.API.AcrossLeaders(ctx, func() error {
		listed, err := e.API.Erasures(ctx, e.project)
		all = listed.Erasures
		return err
	})
	if err != nil || len(ids) == 0 {
		return all, err
	}
	for _, id := range ids {
		i := slices.IndexFunc(all, func(x api.Erasure) bool { return strconv.FormatInt(x.ID, 10) == id })
		if i < 0 {
			return nil, fmt.Errorf("project %s has no erasure with that id: weir erase --report shows all", e.project)
		}
		found = append(found, all[i])
	}
	return found, nil
}

func (e *eraser) showReports(ctx context.Context, ids []string) error {
	all, err := e.find(ctx, ids...)
	if err != nil {
		return err
	}
	return e.Print(api.Erasures{Erasures: all}, func(w io.Writer) {
		if len(all) == 0 {
			fmt.Fprintf(w, "Project %s has no erasures.\n", e.project)
		}
		for _, x := range all {
			erase.Describe(w, x)
		}
	})
}

// await prints the report of an erasure when it has finished or stopped.
func (e *eraser) await(ctx context.Context, id int64) error {
	defer e.Progress.Wipe()
	e.Progress.Hold(clock.Wall().Now())
	for pause := 200 * time.Millisecond; ; pause = min(pause*5/4, 5*time.Second) {
		found, err := e.find(ctx, strconv.FormatInt(id, 10))
		if err != nil {
			return err
		}
		x := found[0]
		if x.Error != "" && x.Finished.IsZero() {
			err = fmt.Errorf("the erasure has not finished: remove the cause, and run weir erase --resume %d", id)
		}
		if !x.Finished.IsZero() && !x.Proved {
			err = e.failIfStrict(ctx)
		}
		if err != nil || !x.Finished.IsZero() {
			e.Progress.Wipe()
			return cmp.Or(e.Print(x, func(w io.Writer) { erase.Describe(w, x) }), err)
		}
		e.Progress.Show(clock.Wall().Now(), erase.Progress(x))
		if err := clock.Sleep(ctx, clock.Wall(), pause); err != nil {
			return err
		}
	}
}

// failIfStrict returns the error for an erasure that is not proved, unless the project has erasure: warn.
func (e *eraser) failIfStrict(ctx context.Context) error {
	return e.API.AcrossLeaders(ctx, func() error {
		p, err := e.API.Project(ctx, e.project)
		if err != nil || !p.Checks.StrictErasure {
			return err
		}
		return errors.New("the erasure has finished but is not proved: follow the help in its report, and erase again")
	})
}
