package pack

import (
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// The views and the Go job of the retail project count every line, in make demo and when the project is applied.
func TestDemo(t *testing.T) {
	testenv.QuickPart(t, "releases")
	w := builtWeir(t)
	const query = "select (select sum(lines) from gold.departments), (select sum(lines) from gold.baskets)"
	complete := func(dir string) bool {
		out, _, err := w.run("sql", "--lake", w.Path(dir+"/lake"), "-o", "csv", query)
		return err == nil && strings.HasSuffix(strings.TrimSpace(out), "\n100,100")
	}

	demo := exec.CommandContext(t.Context(), "make", "-C", tree(t), "demo", "DEMO_DIR="+w.Path("demo-data"),
		"DEMO_FLAGS=--retail-limit=100 --listen=127.0.0.1:0")
	if out := rig.Run(t, demo); !complete("demo-data") {
		t.Errorf("the tables do not have 100 lines each:\n%s", out)
	}

	// weir dev writes into its project, so it gets a copy.
	for _, file := range []string{"weir.yaml", "sql/sales.sql"} {
		w.Write("retail/"+file, rig.ReadFile(t, filepath.Join(tree(t), "examples", "retail", "project", file)))
	}
	w.Write("retail/baskets.wj", rig.ReadFile(t, testenv.Pack(t, "baskets")))
	dev := w.Start("dev", "retail", "--retail", "--retail-limit=100",
		"--listen=127.0.0.1:0", "--broker-listen=127.0.0.1:0", "--sql-listen=", "--metastore-listen=")
	defer dev.Stop(syscall.SIGTERM)
	dev.Eventually("100 lines in both tables", func() bool { return complete("retail/weir-data") })
}
