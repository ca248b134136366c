package pyspark

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/deltalake/dialect"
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

// importsSpark asks kind.py, in the interpreter that would read the file's DAGs. That reader reports any failure.
func importsSpark(cmd *cobra.Command, path string) bool {
	interpreter := value(cmd, "python")
	if c, _ := config.Find(filepath.Dir(path)); c != nil {
		interpreter = cmp.Or(interpreter, project.AirflowReader(c).Python)
	}
	interpreter, err := exec.LookPath(cmp.Or(interpreter, "python3"))
	if err != nil {
		interpreter, _ = interpreterOf(cmd, nil)
	}
	dir, err := unpack()
	defer os.RemoveAll(dir)
	if err != nil {
		return false
	}
	args := []string{filepath.Join(dir, "weir_launcher", "kind.py"), path, "."}
	args = append(args, filepath.SplitList(os.Getenv("PYTHONPATH"))...)
	out, _ := exec.CommandContext(cmd.Context(), interpreter, args...).Output()
	return strings.HasSuffix(string(out), "script\n")
}

// Run runs the script args[0] with the other arguments. On Weir's engine, it returns only if Python does not start.
func Run(cmd *cobra.Command, args []string) error {
	file, given, err := settings(cmd)
	if err != nil {
		return err
	}
	functions, c, err := python.ForSession()
	if err != nil {
		return err
	}
	conf := map[string]string{}
	if c != nil {
		conf = c.Language.Values()
		conf[dialect.ZoneKey] = c.Language.ZoneName()
	}
	maps.Copy(conf, file)
	maps.Copy(conf, given)
	if value(cmd, "engine") == "spark" {
		return submit(cmd, args, conf, file)
	}
	var requirements string
	if functions != nil {
		requirements = functions.Requirements
	}
	return launch(cmd, args, conf, requirements)
}
