package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/dagfolder"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/airflow"
	"github.com/weirstream/weir/schedule/bundle"
)

func (c *client) dagSubmitCommand() *cobra.Command {
	s := dagSync{c: c}
	cmd := &cobra.Command{
		Use: "submit FILE... | FOLDER", Short: "Add DAGs to the cluster, or replace them", Args: cobra.MinimumNArgs(1),
		Long: `Submits the DAGs in YAML files or Airflow files (.py), together with the scripts, SQL files and jobs
that they use. An Airflow file is shipped with its whole folder. A DAG replaces an existing one of
the same name, unless that one belongs to a folder of DAGs.

With a folder, the command submits all DAGs in it, and a broken file does not block the others.
Unlike weir dag sync, it leaves DAGs alone whose files are gone.`,
		Example: `  weir dag submit nightly.yaml
  weir dag submit etl.py --airflow 2
  weir dag submit dags/sales/etl.py --folder dags
  weir dag submit dags`,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch folder := slices.ContainsFunc(args, isFolder); {
			case folder && (len(args) > 1 || s.reader.folder != ""):
				return errors.New("a folder is submitted by itself: remove the other arguments and --folder")
			case folder:
				return s.run(cmd.Context(), args[0])
			case s.sync.Source != "":
				return errors.New("--source names a folder of DAGs: remove it, or submit the folder")
			}
			var names []string
			for _, path := range args {
				some, err := s.submitFile(cmd.Context(), path)
				if err != nil {
					return err
				}
				names = append(names, some...)
			}
			return c.print(map[string][]string{"dags": names}, func(w io.Writer) { fmt.Fprintln(w, strings.Join(names, "\n")) })
		},
	}
	s.reader.flags(cmd)
	s.flags(cmd)
	return cmd
}

// submitFile submits the DAGs of one file, and returns their names.
func (s *dagSync) submitFile(ctx context.Context, path string) (names []string, err error) {
	done, err := s.c.deployFrom(ctx, path, nil)
	if err != nil {
		return nil, err
	}
	defer done()
	all, b, err := s.c.readToDeploy(ctx, &s.reader, path)
	if err == nil && !s.sync.Replace {
		err = s.c.refuseSynced(ctx, path, all)
	}
	for i := 0; err == nil && i < len(all); i++ {
		names = append(names, all[i].Name)
		err = s.c.submitDAG(ctx, s.reader.cmd.ErrOrStderr(), &all[i], b, filepath.Dir(path), s.keyFile)
	}
	return names, err
}

// readToDeploy is dagReader.read after deployFrom, which has already read the Airflow files of a project.
func (c *client) readToDeploy(ctx context.Context, r *dagReader, path string) ([]schedule.DAG, *bundle.Bundle, error) {
	own := c.loaded.airflowDAGs(path)
	if own == nil {
		return r.read(ctx, path)
	}
	if r.flagged() {
		r.report("warning", []string{path + " belongs to a project, whose setting airflow applies in place of --" + strings.Join(dagReaderFlags, ", --")})
	}
	return own, nil, nil
}

// refuseSynced refuses a single file that would replace a DAG of a folder.
func (c *client) refuseSynced(ctx context.Context, path string, all []schedule.DAG) error {
	sources, err := dagfolder.Sources(ctx, c.api)
	for _, d := range all {
		if was := sources[d.Name]; was.Source != "" && !was.Retired {
			return fmt.Errorf("%w, submit the whole folder, or take the DAG over with weir dag submit --replace", dagfolder.Duplicate(path, was))
		}
	}
	return err
}

// shipBundle uploads the bundle of a DAG, which may be nil. A DAG of the stand-in does without it on an older cluster.
func (c *client) shipBundle(ctx context.Context, d *schedule.DAG, b *bundle.Bundle) error {
	if b == nil {
		return nil
	}
	err := dagfolder.Upload(ctx, c.api, b)
	switch {
	case !errors.Is(err, api.NoRoute):
		return err
	case d.SDK != nil:
		return fmt.Errorf("the cluster is too old to run DAGs with the Airflow package, so upgrade it or give --stand-in: %w", err)
	case !d.Airflow:
		return orTooOld(err)
	}
	d.Bundle = ""
	c.said.Linef("warning: %s: %s, because the cluster runs an older weir", d.Name, airflow.WithoutBundle)
	return nil
}

// submitDAG uploads what a DAG needs, and then the DAG. Paths in it begin at dir.
func (c *client) submitDAG(ctx context.Context, said io.Writer, d *schedule.DAG, b *bundle.Bundle, dir, keyFile string) error {
	if own := c.loaded.dag(d.Name); own != nil {
		return projectOperations{c: c, keyFile: keyFile}.SubmitDAG(ctx, own)
	}
	if err := c.shipBundle(ctx, d, b); err != nil {
		return err
	}
	if err := signDAG(d, keyFile); err != nil {
		return err
	}
	for _, t := range d.Tasks {
		if t.Job == nil {
			continue
		}
		kept, err := c.upload(ctx, said, jobPath(dir, t.Job), keyFile)
		if err != nil {
			return fmt.Errorf("task %s: %w", t.Name, err)
		}
		t.Job.Pack = kept
	}
	return c.sendDAG(ctx, *d)
}

// jobPath returns the file or the folder of a task's job, for a DAG in the folder dir.
func jobPath(dir string, j *schedule.Job) string {
	if filepath.IsAbs(j.Pack) {
		return j.Pack
	}
	return filepath.Join(dir, j.Pack)
}

// upload builds a pack where a folder or a flow is named, and uploads it.
func (c *client) upload(ctx context.Context, said io.Writer, job, keyFile string) (string, error) {
	path, remove, err := c.compiler(said).packOf(ctx, job, keyFile)
	if errors.As(err, new(wrongKindError)) {
		return "", err
	}
	if err != nil {
		return "", fmt.Errorf("job %s: %w: %s", job, err, nameAJob)
	}
	defer remove()
	return c.uploadPack(ctx, path)
}
