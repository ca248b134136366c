package pack

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file handles packs that hold text instead of compiled code: a flow, which is a job in YAML, or an SQL job with
// its plan. They have the same zip layout, manifest and signature as the packs of Go jobs, so the cluster stores and
// deploys all jobs alike. A task manager runs them in its own process, through Loader.Text.
//
// Invariant: the text is returned only if it has the checksum that the manifest names.

// The entries that hold a flow (docs/internals/format/flow.md) and an SQL job (docs/internals/format/sql-job.md).
const (
	flowName = "flow.yaml"
	sqlName  = "job.json"
)

// versionOf returns the version of the manifest of a kind of pack. Versions of Weir that have no SQL jobs would take
// such a pack for a plugin, so it has a version that they refuse.
func versionOf(kind string) int {
	if kind == KindSQL {
		return 2
	}
	return 1
}

// IsText reports whether the pack holds a flow or an SQL job, which a task manager runs in its own process.
func (m *Manifest) IsText() bool { return m.Kind == KindFlow || m.Kind == KindSQL }

// A TextFunc compiles the text of a pack into a function that builds its job. file is the name to use in error
// messages.
type TextFunc func(file string, text []byte) (func(params map[string]string) (spi.Job, error), error)

// A Text is a flow or an SQL job that is to be packed.
type Text struct {
	Kind, Name string
	Content    []byte
	// Source is what the user wrote. Packs with the same source hold the same version of a job.
	Source []byte
	Graph  dataflow.Graph
}

// WriteText makes a pack at path. It is signed with the key in the file sign, unless that is empty.
func WriteText(path string, t Text, sign string) error {
	key, err := optionalKey(sign)
	if err != nil {
		return err
	}
	if len(t.Content) > maxTextBytes {
		return fmt.Errorf("job %s is larger than %d MiB, which is the limit", t.Name, maxTextBytes>>20)
	}
	// As for Go jobs, Package identifies the job and Code its version.
	m := &Manifest{Version: versionOf(t.Kind), Kind: t.Kind, Name: t.Name, Package: t.Kind + "/" + t.Name, Go: runtime.Version(), Sum: Sum(t.Content), Graph: t.Graph}
	m.Code = map[string]string{m.codeEntry(): Sum(t.Source)}
	return writeWith(path, m, key, func(w io.Writer) error {
		_, err := w.Write(t.Content)
		return err
	})
}

// Sum returns the checksum of a pack with this content.
func Sum(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

// openText opens the flow or the SQL job in the pack at path.
func (l *Loader) openText(path string, m *Manifest) (func(map[string]string) (spi.Job, error), error) {
	if l.Text == nil {
		return nil, fmt.Errorf("pack %s holds a flow or an SQL job, which this program does not run", path)
	}
	file, text, err := ReadText(path, m)
	if err != nil {
		return nil, err
	}
	return l.Text(file, text)
}

// ReadText returns the flow or the SQL job in the pack at path, and a file name for it to use in error messages.
func ReadText(path string, m *Manifest) (file string, text []byte, err error) {
	z, err := zip.OpenReader(path)
	if err != nil {
		return "", nil, err
	}
	defer z.Close()
	f, err := z.Open(m.codeEntry())
	if err != nil {
		return "", nil, fmt.Errorf("pack %s: %w", path, err)
	}
	text, err = io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return "", nil, fmt.Errorf("pack %s: %w", path, err)
	}
	if Sum(text) != m.Sum {
		return "", nil, fmt.Errorf("pack %s: its job is not the one that its manifest names: run the file again", path)
	}
	return m.Name + filepath.Ext(m.codeEntry()), text, nil
}
