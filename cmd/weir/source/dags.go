package source

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/dagfolder"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/airflow"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/schedule/dagfile"
)

// A DAGReader reads files that have DAGs: YAML, and Airflow's in Python.
type DAGReader struct {
	Cmd                   *cobra.Command
	python, older, Folder string
	standIn               bool
}

// DAGReaderFlags are the flags of a DAGReader.
var DAGReaderFlags = []string{"python", "airflow", "stand-in", "folder"}

// AddFlags gives cmd the flags of a command that takes single files.
func (r *DAGReader) AddFlags(cmd *cobra.Command) {
	r.AddAirflowFlags(cmd)
	cmd.Flags().StringVar(&r.Folder, "folder", "", "folder that is shipped with a DAG file and that its imports start from (default: that of an Airflow file)")
}

// AddAirflowFlags gives cmd the flags that say how Airflow files are read. It or AddFlags must be called first.
func (r *DAGReader) AddAirflowFlags(cmd *cobra.Command) {
	r.Cmd = cmd
	cmd.Flags().StringVar(&r.python, "python", "", "Python interpreter that reads Airflow files here and runs their tasks on task managers (default python3)")
	cmd.Flags().StringVar(&r.older, "airflow", "3", "Airflow version, 2 or 3, whose dates and defaults apply to Airflow files")
	cmd.Flags().BoolVar(&r.standIn, "stand-in", false, "read and run Airflow files with Weir's stand-in, even if the interpreter has Airflow")
}

// AddSecretsFlag is for the commands that need secrets only for what Airflow files ask for while they are read.
func (r *DAGReader) AddSecretsFlag() {
	cli.AddSecrets(r.Cmd.Flags(), new(string))
	cli.ByVariable(r.Cmd, "secrets")
}

// Flagged reports whether the command line says how to read Airflow files.
func (r *DAGReader) Flagged() bool { return slices.ContainsFunc(DAGReaderFlags, r.Cmd.Flags().Changed) }

// airflowOptions returns the options for Airflow files. Flags override the settings of the project c, which may be nil.
func (r *DAGReader) airflowOptions(c *config.Config) (options dagfile.Options, err error) {
	if r.older != "2" && r.older != "3" {
		return options, fmt.Errorf("--airflow %s: want 2 or 3", r.older)
	}
	if c != nil {
		options = project.AirflowOptions(c)
	}
	options.Python, options.Secrets = cmp.Or(r.python, options.Python), target.Find(r.Cmd, ".").SecretsDir()
	if r.Cmd.Flags().Changed("airflow") {
		options.Airflow2 = r.older == "2"
	}
	if r.Cmd.Flags().Changed("stand-in") {
		options.StandIn = r.standIn
	}
	return options, nil
}

// private returns the paths of the secrets that the command knows of, which no bundle may have.
func (r *DAGReader) private() []string {
	t := target.Find(r.Cmd, ".")
	return []string{t.SecretsDir(), t.Keys.Secret}
}

// Report prints lines of a kind, such as "warning", to standard error.
func (r *DAGReader) Report(kind string, lines []string) {
	for _, line := range lines {
		fmt.Fprintf(r.Cmd.ErrOrStderr(), "%s: %s\n", kind, line)
	}
}

// Read returns the DAGs of a file, and their bundle if they have one.
func (r *DAGReader) Read(ctx context.Context, path string) ([]schedule.DAG, *bundle.Bundle, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return nil, nil, fmt.Errorf("%s is a folder: name a file, or check all its DAGs with weir dag check %[1]s", path)
	}
	c, err := config.Find(filepath.Dir(path))
	if err != nil {
		return nil, nil, err
	}
	options, err := r.airflowOptions(c)
	if err != nil {
		return nil, nil, err
	}
	if filepath.Ext(path) != ".py" {
		return r.readYAML(path)
	}
	dir := filepath.Dir(path)
	if c != nil {
		if name, err := nameIn(c.Dir, path); err == nil {
			dir = c.Path(c.DAGFolder(name))
		}
	}
	dags, b, err := r.readPython(ctx, options, cmp.Or(r.Folder, dir), path)
	r.attachProject(c, dags)
	return dags, b, err
}

// attachProject gives the PySpark scripts of DAGs the settings of their project c, which may be nil.
func (r *DAGReader) attachProject(c *config.Config, dags []schedule.DAG) {
	for i := range dags {
		if c == nil || python.ScriptTasks(&dags[i]) == nil {
			continue
		}
		library, err := python.Load(c)
		if err != nil {
			r.Report("warning", []string{fmt.Sprintf("the scripts of %s lack the project's settings: %v", dags[i].Name, err)})
		}
		library.AttachToScripts(&dags[i])
	}
}

func (r *DAGReader) readPython(
	ctx context.Context, options dagfile.Options, dir, path string,
) ([]schedule.DAG, *bundle.Bundle, error) {
	name, err := nameIn(dir, path)
	if err != nil {
		return nil, nil, err
	}
	result, err := airflow.Reader{}.Read(ctx, options, dir, []string{name}, r.private()...)
	if err != nil {
		return nil, nil, err
	}
	f := result.Files[0]
	r.Report("warning", slices.Concat(result.Warnings, f.Warnings))
	r.Report("note", f.Notes)
	if f.Err == nil && len(f.DAGs) == 0 {
		f.Err = airflow.NoDAG(path)
	}
	return f.DAGs, result.Bundle, f.Err
}

func (r *DAGReader) readYAML(path string) ([]schedule.DAG, *bundle.Bundle, error) {
	d, err := dagfolder.ReadYAML(path)
	if err != nil {
		return nil, nil, OrWrongKind(err, path, DAGFile)
	}
	if r.Folder == "" {
		return []schedule.DAG{*d}, nil, nil
	}
	listing, err := bundle.List(r.Folder, bundle.Options{Private: r.private()})
	if err != nil {
		return nil, nil, err
	}
	r.Report("warning", listing.Warnings())
	b, err := listing.Pack()
	if err != nil {
		return nil, nil, err
	}
	d.Bundle = b.Hash
	return []schedule.DAG{*d}, b, nil
}

// ReadFolder reads a folder of DAGs. checkout is as bundle.Options has it.
func (r *DAGReader) ReadFolder(ctx context.Context, dir, checkout string) (*dagfolder.Folder, error) {
	if !IsFolder(dir) {
		return nil, fmt.Errorf("%s is not a folder: name the folder that contains the DAG files", dir)
	}
	c, err := config.Find(dir)
	if err != nil {
		return nil, err
	}
	options, err := r.airflowOptions(c)
	if err != nil {
		return nil, err
	}
	bundling := bundle.Options{Private: r.private(), Checkout: checkout}
	folder, err := dagfolder.Read(ctx, dir, airflow.Reader{}, options, bundling)
	if err != nil {
		return nil, err
	}
	for _, f := range folder.Files {
		r.attachProject(c, f.DAGs)
	}
	return folder, nil
}

// IsFolder reports whether a path names a folder.
func IsFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// nameIn returns the name of an existing file relative to a folder that contains it, with slashes.
func nameIn(dir, path string) (string, error) {
	_, statErr := os.Stat(path)
	top, dirErr := filepath.Abs(dir)
	file, fileErr := filepath.Abs(path)
	if err := cmp.Or(statErr, dirErr, fileErr); err != nil {
		return "", err
	}
	name, err := filepath.Rel(top, file)
	if err != nil || !filepath.IsLocal(name) {
		return "", fmt.Errorf("%s is not in the folder %s: give --folder one that contains the file", path, dir)
	}
	return filepath.ToSlash(name), nil
}

// JobPath returns the file or the folder of a task's job, for a DAG in the folder dir.
func JobPath(dir string, j *schedule.Job) string {
	if filepath.IsAbs(j.Pack) {
		return j.Pack
	}
	return filepath.Join(dir, j.Pack)
}
