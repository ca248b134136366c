// Package launcher has the Python program that runs a PySpark script, or loads the pipelines of a project.
//
// Concurrency: calls share nothing. Durability: none.
package launcher

import (
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/weirstream/weir/sql/connect/batches"
	"github.com/weirstream/weir/sql/udf"
)

//go:embed *.py
var modules embed.FS

// An Order tells main.py what to do.
type Order struct {
	Requirements string            `json:"requirements"` // of an environment; empty if the interpreter has everything
	Client       string            `json:"client"`       // its version
	Delta        string            `json:"delta"`        // installed without its requirement, the whole of Spark
	Server       []string          `json:"server"`       // nil to load pipelines
	Path         []string          `json:"path"`         // the start of sys.path
	Conf         map[string]string `json:"conf"`
	DAG          any               `json:"dag"`
}

// Unpack writes the program to a new folder, which Python can run. The caller must remove it, also after an error.
// Unless the interpreter is the prepared one, the program builds an environment with some requirements.
func (o Order) Unpack(interpreter, requirements string) (dir string, err error) {
	o.Client, o.Delta = udf.PySparkVersion, udf.DeltaPackage
	if interpreter != os.Getenv(udf.InterpreterVariable) {
		o.Requirements = udf.WithPySpark(requirements) + "\nimportlib-metadata"
	}
	text, err := json.Marshal(o)
	if err == nil {
		dir, err = os.MkdirTemp("", "weir-pyspark-*")
	}
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return "", err
	}
	write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) }
	return dir, errors.Join(os.CopyFS(filepath.Join(dir, "weir_launcher"), modules), udf.UnpackWorker(dir),
		write("weir_batches.py", batches.Module), write("order.json", string(text)),
		write("__main__.py", "from weir_launcher.main import main\nmain()\n"))
}

// Pipelines returns the command that loads pipelines, for package pypipeline. The program removes its own folder.
func Pipelines(ctx context.Context, requirements string) (*exec.Cmd, error) {
	interpreter := cmp.Or(os.Getenv(udf.InterpreterVariable), os.Getenv("PYSPARK_PYTHON"), "python3")
	python, err := exec.LookPath(interpreter)
	if err == nil {
		python, err = filepath.Abs(python) // it runs in the project's folder
	}
	if err != nil {
		return nil, fmt.Errorf("a pipeline in Python needs Python: install python3, or name an interpreter in %s: %w",
			udf.InterpreterVariable, err)
	}
	dir, err := Order{}.Unpack(interpreter, requirements)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	cmd := exec.CommandContext(ctx, python, "-u", dir)
	cmd.Env = append(os.Environ(), "PYTHONHASHSEED=0") // so that a loop over a set declares the same each time
	return cmd, nil
}
