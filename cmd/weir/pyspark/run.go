package pyspark

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	launcher "github.com/weirstream/weir/cmd/weir/pyspark/weir_launcher"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/python"
)

// IsScript reports whether weir run takes a file as a PySpark script, and refuses the flags of the other kind of file.
// In doubt, a Python file has DAGs, as it had before there were scripts.
func IsScript(cmd *cobra.Command, path string) (bool, error) {
	var own, other string
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if slices.Contains(ownFlags(), f.Name) {
			own = f.Name
		} else if !slices.Contains(sharedFlags, f.Name) {
			other = f.Name
		}
	})
	engine, isPython := value(cmd, "engine"), source.KindOf(path) == source.PythonFile
	if _, err := os.Stat(path); err != nil && engine+own != "" {
		return false, err
	}
	switch {
	case !slices.Contains([]string{"", "weir", "spark", "airflow"}, engine):
		return false, fmt.Errorf("--engine %s: want weir, spark or airflow", engine)
	case !isPython && engine+own != "":
		return false, fmt.Errorf("--%s does not apply to %s, which is not a Python file", cmp.Or(own, "engine"), path)
	case !isPython || engine == "airflow" || engine == "" && (other != "" || !importsSpark(cmd, path)):
		return false, nil
	case other != "":
		return false, fmt.Errorf("--%s does not apply to a PySpark script: put the script's arguments after --", other)
	}
	return true, nil
}

// importsSpark is false after any failure, which the reader of DAGs then reports.
func importsSpark(cmd *cobra.Command, path string) bool {
	words := kindCommand(cmd, "read", path)
	out, _ := exec.CommandContext(cmd.Context(), words[0], words[1:]...).Output()
	return strings.HasSuffix(string(out), "script\n")
}

//go:embed kind.py
var kindProgram string

// kindCommand returns the command of kind.py, in the interpreter that would read the file's DAGs.
func kindCommand(cmd *cobra.Command, action, path string) []string {
	interpreter := value(cmd, "python")
	if c, _ := config.Find(filepath.Dir(path)); c != nil {
		interpreter = cmp.Or(interpreter, project.AirflowOptions(c).Python)
	}
	interpreter, err := exec.LookPath(cmp.Or(interpreter, "python3"))
	if err != nil {
		interpreter = interpreterOf(cmd, nil)
	}
	const start = "import sys; sys.path = [p for p in sys.path if p]; exec(sys.argv.pop(1))" // without the current folder
	return []string{interpreter, "-B", "-c", start, kindProgram, action, path}
}

// A fallback has the commands for a DAG file that was taken for a script, because its import of Airflow is hidden.
type fallback struct {
	Test []string `json:"test"` // succeeds if loading the file imports Airflow
	Run  []string `json:"run"`
}

// fallbackOf returns nil if the command line has a flag that only a script takes.
func fallbackOf(cmd *cobra.Command, path string) *fallback {
	weir, err := os.Executable()
	if err != nil || slices.ContainsFunc(append(ownFlags(), "engine", "name"), cmd.Flags().Changed) {
		return nil
	}
	end := slices.Index(append(slices.Clone(os.Args), "--"), "--")
	return &fallback{
		Test: kindCommand(cmd, "load", path),
		Run:  slices.Concat([]string{weir}, os.Args[1:end], []string{"--engine=airflow"}, os.Args[end:]),
	}
}

// Run runs the script args[0] with the other arguments. On Weir's engine, it returns only if Python does not start.
func Run(cmd *cobra.Command, args []string) error {
	dag := fallbackOf(cmd, args[0])
	err := run(cmd, args, dag)
	if dag != nil && exec.CommandContext(cmd.Context(), dag.Test[0], dag.Test[1:]...).Run() == nil {
		return syscall.Exec(dag.Run[0], dag.Run, os.Environ())
	}
	return err
}

func run(cmd *cobra.Command, args []string, dag *fallback) error {
	file, given, err := settings(cmd)
	if err != nil {
		return err
	}
	conf, requirements, err := python.ForScript(args[0])
	if err != nil {
		return err
	}
	maps.Copy(conf, file)
	maps.Copy(conf, given)
	if value(cmd, "engine") == "spark" {
		return submit(cmd, args, conf, file)
	}
	return launch(cmd, args, launcher.Order{Conf: conf, DAG: dag}, requirements)
}
