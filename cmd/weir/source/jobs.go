package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// NameAJob is the cure for an argument that is no job.
const NameAJob = "name a flow (.yaml), an SQL job (.sql), a pack (" + pack.Suffix + ") or the folder of a job"

// Stat is os.Stat for an argument that should name a job.
func Stat(job string) (fs.FileInfo, error) {
	info, err := os.Stat(job)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("there is no file or folder %s: %s", job, NameAJob)
	}
	return info, err
}

// IsJobFile reports whether a file is a flow, by its name, or an SQL job, by its name and its statements.
func IsJobFile(path string) bool { return jobfile.IsFlow(path) || KindOf(path) == SQLJobFile }

// A Compiler reads flows and SQL jobs for a command.
type Compiler struct {
	Lake    sqljob.Lake // whose tables SQL jobs read
	Stderr  io.Writer
	Params  map[string]string // of the command line
	Project *Loaded           // has compiled its own jobs already; nil outside a project
}

// With returns a copy that has other parameters.
func (c Compiler) With(params map[string]string) Compiler {
	c.Params = params
	return c
}

// LakeAt returns a lake whose place is known. secrets is the folder of the secrets that it refers to.
func LakeAt(root, secrets string) sqljob.Lake {
	return func(context.Context) (string, error) { return secret.New(secrets).Reveal(root) }
}

// LocalCompiler is for a command with the flags of target.AddLakeFlags. It looks for the lake only when an SQL
// job reads a table.
func LocalCompiler(cmd *cobra.Command, params map[string]string) Compiler {
	return Compiler{Lake: target.Find(cmd, ".").RevealedLake, Stderr: cmd.ErrOrStderr(), Params: params}
}

// IsPipeline reports whether the project makes an SQL job of a file, which may be in Python or have only views.
func (c Compiler) IsPipeline(path string) bool {
	return c.Project != nil && c.Project.JobAt(path) != nil && jobfile.RunsSQL(path)
}

// Read compiles the flow or the SQL job in a file. If the file is of another kind, the error says which.
func (c Compiler) Read(ctx context.Context, path string) (jobfile.Definition, error) {
	if kind := KindOf(path); kind == SQLFile && !c.IsPipeline(path) {
		return nil, WrongKindError{path, kind, "a flow or an SQL job"}
	}
	if j, err := c.Project.Job(path); err != nil {
		return nil, err
	} else if j != nil && j.Definition != nil {
		return j.Definition, nil
	} else if j != nil && j.Unplanned != nil {
		return nil, &sqljob.UnavailableError{Faults: j.Unplanned}
	}
	d, err := jobfile.Read(ctx, builtin.Connectors(), path, c.Params, c.Lake)
	if j, ok := d.(*sqljob.Job); ok && err == nil {
		_, err = j.Refreshes(j.Name) // for the mistakes in schedules
	}
	if jobfile.IsSQL(path) {
		return d, err
	}
	return d, OrWrongKind(err, path, FlowFile)
}

// Warn prints the warnings of a job.
func (c Compiler) Warn(d jobfile.Definition) {
	for _, w := range d.Warnings() {
		fmt.Fprintf(c.Stderr, "warning: %v\n", w)
	}
}

// Pack makes a pack of the job in a file, signed with the key in another, if there is one.
func (c Compiler) Pack(ctx context.Context, path, to, sign string) error {
	d, err := c.Read(ctx, path)
	if err != nil {
		return err
	}
	c.Warn(d)
	return jobfile.Pack(d, to, sign)
}

// A Search is what FindJobs finds.
type Search struct {
	Files   []string
	Others  []string // YAML files that are not flows
	Scripts []string // SQL files that are not jobs

	IsProject bool // the files are those of a project, or of one of its folders
}

// FindJobs returns the files that are named, and the flows and SQL jobs below the folders that are. The tests of an
// SQL job stand for the job.
func FindJobs(places ...string) (s Search, err error) {
	for _, at := range places {
		before := len(s.Files)
		err = filepath.WalkDir(at, func(path string, d fs.DirEntry, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return fmt.Errorf("there is no file or folder %s: check the path and the working folder", path)
			case err != nil:
				return err
			case path == at && !d.IsDir():
				s.Files = append(s.Files, cmp.Or(sqljob.TestedBy(path), path))
			case d.IsDir() && path != at && strings.HasPrefix(d.Name(), "."):
				return fs.SkipDir
			case !d.IsDir():
				s.add(path)
			}
			return nil
		})
		if err == nil && len(s.Files) == before {
			err = s.nothingIn(at)
		}
		if err != nil {
			return Search{}, err
		}
	}
	return s, nil
}

// add notes a file in a folder. One that cannot be read counts as a job, whose reader then says what is wrong.
func (s *Search) add(path string) {
	switch {
	case jobfile.IsSQL(path):
		text, err := charset.ReadFile(path)
		if err != nil || sqljob.KindOf(text) == sqljob.Writer {
			s.Files = append(s.Files, path)
		} else {
			s.Scripts = append(s.Scripts, path)
		}
	case jobfile.IsFlow(path):
		if is, err := flow.Is(path); is || err != nil {
			s.Files = append(s.Files, path)
		} else if sqljob.TestedBy(path) == "" {
			s.Others = append(s.Others, path)
		}
	}
}

func (s *Search) nothingIn(folder string) error {
	err := fmt.Errorf("%s contains no flow and no SQL job: a flow is a YAML file that begins with flow: NAME", folder)
	if len(s.Others) > 0 {
		err = fmt.Errorf("%w; %w", err, NotAFlow(s.Others[len(s.Others)-1]))
	}
	if len(s.Scripts) > 0 {
		err = errors.Join(err, WrongKindError{s.Scripts[len(s.Scripts)-1], SQLFile, "a job"})
	}
	return err
}

// NameScripts says which SQL files are skipped.
func (s *Search) NameScripts(stderr io.Writer) {
	for _, path := range s.Scripts {
		fmt.Fprintf(stderr, "skipped: %v\n", WrongKindError{path, SQLFile, "a job"})
	}
}

// Refreshes returns those of the scheduled views in a file, and whether there is a job to run beside them. pipeline
// may be empty.
func (c Compiler) Refreshes(ctx context.Context, path, pipeline string) (all []sqljob.Refresh, hasJob bool, err error) {
	if !c.IsPipeline(path) && (!jobfile.IsSQL(path) || !IsJobFile(path)) {
		return nil, true, nil
	}
	d, err := c.Read(ctx, path)
	if err != nil {
		return nil, false, err
	}
	j := d.(*sqljob.Job)
	all, err = j.Refreshes(cmp.Or(pipeline, j.Name))
	return all, all == nil || len(j.Compiled.Plan.Nodes) > 0, err
}

// PackOf returns the path of a pack, which it builds of a folder, a flow or an SQL job. It signs what it builds with
// the key in a file, if one is named.
func (c Compiler) PackOf(ctx context.Context, arg, keyFile string) (path string, remove func(), err error) {
	st, err := os.Stat(arg)
	if err != nil {
		return "", nil, err
	}
	isFile := IsJobFile(arg) || c.IsPipeline(arg)
	if !st.IsDir() && !isFile {
		return arg, func() {}, CheckPack(arg)
	}
	tmp, err := os.CreateTemp("", "*"+pack.Suffix)
	if err != nil {
		return "", nil, err
	}
	remove = func() { os.Remove(tmp.Name()) }
	if err := tmp.Close(); err != nil {
		return "", nil, err
	}
	if isFile {
		if err := c.Pack(ctx, arg, tmp.Name(), keyFile); err != nil {
			remove()
			return "", nil, err
		}
		return tmp.Name(), remove, nil
	}
	built, err := BuildPack(ctx, c.Stderr, pack.BuildOptions{Dir: arg, Out: tmp.Name(), Sign: keyFile})
	if err != nil {
		remove()
		return "", nil, err
	}
	return built.Path, remove, nil
}

// BuildPack builds a pack for this very weir and tells what it does on said.
func BuildPack(ctx context.Context, said io.Writer, opts pack.BuildOptions) (*pack.Built, error) {
	apart, err := process.PluginCommand()
	if err != nil {
		return nil, err
	}
	opts.Apart = apart
	p := cli.NewProgress(said, 0)
	opts.Step = func(step string) { p.Show(time.Now(), fmt.Sprintf("building %s: %s", opts.Dir, step)) }
	opts.Compiling = cli.SlowBuild(p, opts.Dir, time.Now)
	built, err := pack.Build(ctx, opts)
	p.Wipe()
	if err != nil {
		return nil, err
	}
	for _, c := range built.Pinned {
		p.Linef("pinned %s to %s (the job asks for %s)", c.Module, c.Weir, c.Job)
	}
	if built.Fallback != "" {
		p.Linef("%s is a static pack, because no plugin can be made: %s", built.Path, built.Fallback)
	}
	return built, nil
}

// ServersSetting returns the name of the setting with the bootstrap servers of a Kafka connection.
func ServersSetting(connection string) string {
	return "connections.kafka." + connection + ".bootstrap.servers"
}
