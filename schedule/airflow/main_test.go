package airflow

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestMain puts the interpreter itself first on the path. The tests start it many times, and the wrapper script of a
// version manager such as pyenv takes longer than Python's own start.
func TestMain(m *testing.M) {
	interpreter, err := exec.Command("python3", "-c", "import sys; print(sys.executable, end='')").Output()
	if err == nil && len(interpreter) > 0 {
		os.Setenv("PATH", filepath.Dir(string(interpreter))+string(os.PathListSeparator)+os.Getenv("PATH"))
	}
	m.Run()
}
