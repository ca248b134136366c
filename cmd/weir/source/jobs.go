package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// nameAJob is the cure for an argument that is no job.
const nameAJob = "name a flow (.yaml), an SQL job (.sql), a pack (" + pack.Suffix + ") or the folder of a job"

// isJobFile reports whether a file is a flow, by its name, or an SQL job, by its name and its statements.
func isJobFile(path string) bool { return jobfile.IsFlow(path) || kindOfFile(path) == sqlJobFile }

// A compiler reads flows and SQL jobs for a command.
type compiler struct {
	lake    sqljob.Lake // whose tables SQL jobs read
	stderr  io.Writer
	params  map[string]string // of the command line
	project *loaded           // has compiled its own jobs already; nil outside a project
}

func (c compiler) with(params map[string]string) compiler {
	c.params = params
	return c
}

// lakeAt returns a lake whose place is known. secrets is the folder of the secrets that it refers to.
func lakeAt(root, secrets string) sqljob.Lake {
	return func(context.Context) (string, error) { return secret.New(secrets).Reveal(root) }
}

// localCompiler is for a command with the flags of target.AddLakeFlags. It looks for the lake only when an SQL
// job reads a table.
func localCompiler(cmd *cobra.Command, params map[string]string) compiler {
	return compiler{lake: target.Find(cmd, ".").RevealedLake, stderr: cmd.ErrOrStderr(), params: params}
}

// compiler returns one that takes the tables of SQL jobs from the cluster's lake.
func (c *client) compiler(stderr io.Writer) compiler {
	return compiler{stderr: stderr, project: c.loaded, lake: c.lake}
}

func (c compiler) read(ctx context.Context, path string) (jobfile.Definition, error) {
	if kind := kindOfFile(path); kind == sqlFile {
		return nil, wrongKindError{path, kind, "a flow or an SQL job"}
	}
	if j, err := c.project.job(path); err != nil {
		return nil, err
	} else if j != nil && j.Definition != nil {
		return j.Definition, nil
	}
	d, err := jobfile.Read(ctx, path, c.params, c.lake)
	if j, ok := d.(*sqljob.Job); ok && err == nil {
		_, err = j.Refreshes(j.Name) // for the mistakes in schedules
	}
	if jobfile.IsSQL(path) {
		return d, err
	}
	return d, orWrongKind(err, path, flowFile)
}

func (c compiler) warn(d jobfile.Definition) {
	for _, w := range d.Warnings() {
		fmt.Fprintf(c.stderr, "warning: %v\n", w)
	}
}

// pack makes a pack of the job in a file, signed with the key in another, if there is one.
func (c compiler) pack(ctx context.Context, path, to, sign string) error {
	d, err := c.read(ctx, path)
	if err != nil {
		return err
	}
	c.warn(d)
	return jobfile.Pack(d, to, sign)
}

// build makes a pack that is named after its file unless out is given.
func (c compiler) build(cmd *cobra.Command, file, out, sign string, asJSON bool) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if slices.Contains([]string{"name", "fix", "static", "weir-source"}, f.Name) {
			err = fmt.Errorf("--%s applies to Go jobs, and %s is %s", f.Name, file, cmp.Or(kindOfFile(file), flowFile).name)
		}
		if f.Name == "param" && !jobfile.IsSQL(file) {
			err = fmt.Errorf("--param applies to Go jobs and SQL jobs: %s is a flow, which is packed unchanged and gets its parameters from weir run", file)
		}
	})
	if err != nil {
		return err
	}
	out = cmp.Or(out, strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))+pack.Suffix)
	if err := c.pack(cmd.Context(), file, out, sign); err != nil {
		return err
	}
	if asJSON {
		m, err := pack.Open(out)
		if err != nil {
			return err
		}
		return cli.PrintJSON(cmd.OutOrStdout(), pack.Built{Path: out, Name: m.Name, Kind: m.Kind})
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), out)
	return err
}

// A search is what jobFiles finds.
type search struct {
	files   []string
	others  []string // YAML files that are not flows
	scripts []string // SQL files that are not jobs

	isProject bool // the files are those of a project, or of one of its folders
}

// jobFiles returns the files that are named, and the flows and SQL jobs below the folders that are. The tests of an
// SQL job stand for the job.
func jobFiles(places ...string) (s search, err error) {
	for _, at := range places {
		before := len(s.files)
		err = filepath.WalkDir(at, func(path string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case path == at && !d.IsDir():
				s.files = append(s.files, cmp.Or(testedBy(path), path))
			case d.IsDir() && path != at && strings.HasPrefix(d.Name(), "."):
				return fs.SkipDir
			case !d.IsDir():
				s.add(path)
			}
			return nil
		})
		if err == nil && len(s.files) == before {
			err = s.nothingIn(at)
		}
		if err != nil {
			return search{}, err
		}
	}
	return s, nil
}

// testedBy returns the SQL file whose tests are in the file at a path, or "".
func testedBy(path string) string {
	base, ok := strings.CutSuffix(path, sqljob.TestSuffix)
	if _, err := os.Stat(base + ".sql"); !ok || err != nil {
		return ""
	}
	return base + ".sql"
}

// add notes a file in a folder. One that cannot be read counts as a job, whose reader then says what is wrong.
func (s *search) add(path string) {
	switch {
	case jobfile.IsSQL(path):
		if text, err := os.ReadFile(path); err != nil || sqljob.KindOf(text) == sqljob.Writer {
			s.files = append(s.files, path)
		} else {
			s.scripts = append(s.scripts, path)
		}
	case jobfile.IsFlow(path):
		if is, err := flow.Is(path); is || err != nil {
			s.files = append(s.files, path)
		} else if testedBy(path) == "" {
			s.others = append(s.others, path)
		}
	}
}

func (s *search) nothingIn(folder string) error {
	err := fmt.Errorf("%s contains no flow and no SQL job: a flow is a YAML file that begins with flow: NAME", folder)
	if len(s.others) > 0 {
		err = fmt.Errorf("%w; %w", err, notAFlow(s.others[len(s.others)-1]))
	}
	if len(s.scripts) > 0 {
		err = errors.Join(err, wrongKindError{s.scripts[len(s.scripts)-1], sqlFile, "a job"})
	}
	return err
}

// nameScripts says which SQL files are skipped.
func (s *search) nameScripts(stderr io.Writer) {
	for _, path := range s.scripts {
		fmt.Fprintf(stderr, "skipped: %v\n", wrongKindError{path, sqlFile, "a job"})
	}
}
