package project

import (
	"bytes"
	"encoding/json"
	"os/exec"

	"github.com/weirstream/weir/internal/yamlfile"
)

// findSyntaxErrors prints a fault for each file that Python cannot parse. It runs none of their code.
const findSyntaxErrors = `
import ast, json, sys
faults = []
for name in sys.argv[1:]:
    try:
        with open(name, "rb") as file:
            ast.parse(file.read(), name)
    except SyntaxError as e:
        faults.append({"file": name, "Line": e.lineno or 1, "Column": e.offset or 1, "text": "this is not valid Python: " + e.msg})
json.dump(faults, sys.stdout)
`

// checkModules reports the syntax errors in the modules of the project's functions, if this machine has a Python. On a
// cluster, such a module would stop the job that imports it.
func (l *loader) checkModules() {
	python, err := exec.LookPath("python3")
	if l.modules == nil || err != nil {
		return
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(l.ctx, python, append([]string{"-I", "-c", findSyntaxErrors}, l.modules...)...)
	cmd.Stderr = &stderr
	var faults yamlfile.Faults
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &faults)
	}
	if l.faults = append(l.faults, faults...); err != nil {
		l.Warnings = append(l.Warnings, l.Config.Fault(l.Config.Python.Functions.Position, "the syntax of the Python modules is not checked: %v: %s", err, bytes.TrimSpace(stderr.Bytes())))
	}
}
