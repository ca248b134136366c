package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/taskmanager/attempt"
)

// Whoever reads that a disk is full learns whose, and where; that of a store is another matter.
func TestWhoseDiskIsFull(t *testing.T) {
	a := &agent{secrets: secret.New(""), dir: "/data/b", ledger: attempt.Ledger{Node: "b.1.2"}}
	full := func(path string) string {
		return errors.Join(&fs.PathError{Op: "write", Path: path, Err: syscall.ENOSPC}).Error()
	}
	for path, want := range map[string]string{
		filepath.Join(a.dir, "state/000004.sst"): "the disk of b is full: make room for /data/b there: write /data/b/state/000004.sst: no space left on device",
		"/mnt/lake/part-0.parquet":               "write /mnt/lake/part-0.parquet: no space left on device",
	} {
		if got := mapMessageTexts(control.Declined{Reason: full(path)}, a.sanitize).(control.Declined).Reason; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := mapMessageTexts(control.Prepared{Refused: full(path)}, a.sanitize).(control.Prepared).Refused; got != want {
			t.Errorf("of a handover: got %q, want %q", got, want)
		}
	}
}

// Rows that people look at have no secret of the node, also where they are cut.
func TestRowsHaveNoSecrets(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte("open sesame"), 0o600); err != nil {
		t.Fatal(err)
	}
	a := &agent{secrets: secret.New(dir)}
	if _, err := a.secrets.Reveal("secret:key"); err != nil {
		t.Fatal(err)
	}
	pad := strings.Repeat("x", maxSampleRowBytes-5)
	got := mapMessageTexts(control.Report{Samples: []control.Sample{{Rows: []string{"open sesame!", pad + "open sesame"}}}}, a.sanitize).(control.Report).Samples[0].Rows
	if got[0] != "secret:key!" || got[1] != pad+"secre …" {
		t.Errorf("got %q", got)
	}
}

// What a source waits for is told without secrets.
func TestOutsideHasNoSecrets(t *testing.T) {
	got := mapMessageTexts(control.Report{Operators: []control.OperatorReport{{Outside: "sesame"}}}, strings.ToUpper).(control.Report)
	if got.Operators[0].Outside != "SESAME" {
		t.Errorf("got %+v", got)
	}
}
