package driver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/internal/jobmem"
)

// A sink frees its buffer when memory is short, and only then. It loses no rows.
func TestBufferUnderMemoryPressure(t *testing.T) {
	const rows, size = 6, 1 << 20
	for limit, freed := range map[int64]bool{size: true, 1 << 30: false} {
		dir := t.TempDir()
		j := newSinkJob(t, filesdecl.Sink(dir, "json", filesdecl.RollInterval(time.Hour)))
		j.memory = jobmem.NewPool(jobmem.Limits{Job: limit}, "").Open(nil).Operator("out", 0)
		j.start(1)
		for range rows {
			send(j, 0, visitRow{Note: strings.Repeat("x", size)})
		}
		j.checkpoint(true)
		held, lines := j.memory.Bytes(), 0
		j.kill()
		for _, name := range filesIn(t, dir) {
			lines += strings.Count(string(must(os.ReadFile(filepath.Join(dir, name)))), "\n")
		}
		if held < rows*size != freed || lines != rows || j.memory.Bytes() != 0 {
			t.Errorf("limit %d: %d lines; %d bytes were counted, and %d still are", limit, lines, held, j.memory.Bytes())
		}
	}
}
