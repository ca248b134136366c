package pack

import (
	"archive/zip"
	"bufio"
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
)

// This file reads and writes packs, and loads the jobs in them. A pack is a zip file with a job's code and a manifest,
// like a job's JAR in Flink. The file also derives the schemas of a job for the manifest (Describe), and checks that a
// new version of a job can read the state of an old one (CheckStates).
//
// Invariants:
//   - A pack is written to a temporary file and renamed, so it is never seen half written.
//   - Code is loaded only after its SHA-256 has been compared with the manifest.
//   - A process opens each plugin once, and never two plugins with different versions of one package. Go cannot unload
//     a plugin, and could silently run the first version's code for the second.

// A Manifest says what is in a pack.
type Manifest struct {
	Version int            `json:"version"`
	Kind    string         `json:"kind,omitempty"` // KindPlugin, KindStatic, KindFlow or KindSQL; "" is a plugin
	Name    string         `json:"name"`           // default pipeline
	Package string         `json:"package"`        // import path of the job
	Go      string         `json:"go"`             // toolchain
	Sum     string         `json:"sum"`            // SHA-256 of the code or the text, hex
	Host    string         `json:"host,omitempty"` // SHA-256 of the weir that built it, which a plugin needs
	Graph   dataflow.Graph `json:"graph"`          // as built with BuildOptions.Params
	Modules []string       `json:"modules"`        // path@version of what the plugin is linked with

	// Protocol is the newest version of package control that the engine of a Go job speaks.
	Protocol int `json:"protocol,omitempty"`

	Code map[string]string `json:"code"` // checksum of the sources of each package outside the standard library
}

// Suffix is the file name ending of a pack.
const Suffix = ".wj"

// Kinds of packs.
const (
	KindPlugin = "plugin" // a Go plugin, which the weir that it was built for loads
	KindFlow   = "flow"   // the text of a flow, which any weir runs
	KindSQL    = "sql"    // the text of an SQL job and its plan
	KindStatic = "static" // an executable of job and worker, which depends on no weir's build
)

const (
	manifestName   = "manifest.json"
	pluginName     = "job.so"
	executableName = "job"
	symbol         = "Job"
)

// Open reads the manifest of the pack at path.
func Open(path string) (*Manifest, error) { return readManifest(path, false) }

// Peek is Open, but may leave out Graph, Modules and Code of a flow or an SQL job. The graph of a large job takes long
// to decode.
func Peek(path string) (*Manifest, error) { return readManifest(path, true) }

// textHeader decodes only the fields before the graph, without consuming r. It returns nil unless r is the manifest of
// a flow or an SQL job, formatted as writeWith does it.
func textHeader(r *bufio.Reader) *Manifest {
	start, _ := r.Peek(r.Size()) // it may be shorter
	header, _, found := strings.Cut(string(start), ",\n  \"graph\": ")
	m := new(Manifest)
	if !found || json.Unmarshal([]byte(header+"}"), m) != nil || !m.IsText() || m.Sum == "" {
		return nil
	}
	return m
}

func readManifest(path string, peek bool) (*Manifest, error) {
	z, err := zip.OpenReader(path)
	if err != nil {
		return nil, fmt.Errorf("pack %s: %w: a pack is what weir build writes", path, err)
	}
	defer z.Close()
	if err := checkSizes(&z.Reader); err != nil {
		return nil, fmt.Errorf("pack %s: %w", path, err)
	}
	f, err := z.Open(manifestName)
	if err != nil {
		return nil, fmt.Errorf("pack %s has no manifest: a pack is what weir build writes: %w", path, err)
	}
	defer f.Close()
	r := bufio.NewReader(f)
	m := textHeader(r)
	if m == nil || !peek {
		m = new(Manifest)
		if err := json.NewDecoder(r).Decode(m); err != nil {
			return nil, fmt.Errorf("pack %s: its manifest is damaged: %w", path, err)
		}
	}
	want := versionOf(m.Kind)
	if m.Version != want {
		return nil, fmt.Errorf("pack %s has version %d, this weir reads %d: build it again with this weir", path, m.Version, want)
	}
	if !checksumPattern.MatchString(m.Sum + m.Host) { // checksums become file names, so they must not contain a path
		return nil, fmt.Errorf("pack %s: its manifest is damaged: a checksum is none: build it again", path)
	}
	return m, nil
}

// codeEntry returns the name of the zip entry that holds the pack's code.
func (m *Manifest) codeEntry() string {
	switch m.Kind {
	case KindStatic:
		return executableName
	case KindFlow:
		return flowName
	case KindSQL:
		return sqlName
	}
	return pluginName
}

// write makes the pack at path from a plugin or an executable, signed if there is a key.
func write(path string, m *Manifest, file string, key ed25519.PrivateKey) error {
	return writeWith(path, m, key, func(w io.Writer) error { return copyFile(w, file) })
}

// writeWith is write for a pack whose code a function writes.
func writeWith(path string, m *Manifest, key ed25519.PrivateKey, code func(io.Writer) error) (err error) {
	tmp, err := os.CreateTemp(filepath.Dir(path), ".pack-*")
	if err != nil {
		return fmt.Errorf("pack: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, tmp.Close(), os.Remove(tmp.Name()))
		}
	}()
	z := zip.NewWriter(tmp)
	w, err := z.Create(manifestName)
	if err != nil {
		return err
	}
	manifest, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	if _, err := w.Write(manifest); err != nil {
		return err
	}
	if key != nil {
		if err := sign(z, manifest, key); err != nil {
			return err
		}
	}
	// Stored, not deflated: packs are opened far more often than they are sent.
	if w, err = z.CreateHeader(&zip.FileHeader{Name: m.codeEntry(), Method: zip.Store}); err != nil {
		return err
	}
	if err := code(w); err != nil {
		return err
	}
	if err := errors.Join(z.Close(), tmp.Chmod(0o644)); err != nil {
		return err
	}
	if err := tmp.Close(); err != nil {
		return err
	}
	return os.Rename(tmp.Name(), path)
}

// Wrap makes a static pack of an existing executable, which must handle the same arguments as local.Main.
func Wrap(path, name, exe string) error {
	sum, err := sumOf(exe)
	if err != nil {
		return err
	}
	m := &Manifest{Version: 1, Kind: KindStatic, Name: name, Go: runtime.Version(), Sum: sum}
	m.Protocol = control.Speaks().Most
	return write(path, m, exe, nil)
}

func copyFile(w io.Writer, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return errors.Join(err, f.Close())
}

func sumOf(path string) (string, error) {
	h := sha256.New()
	if err := copyFile(h, path); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

// A Loader opens the jobs in packs. It unpacks their code into Dir, under its checksum.
type Loader struct {
	Dir  string   // for unpacked plugins
	Text TextFunc // opens flows and SQL jobs; may be nil
	// Apart is the command that runs a plugin in a separate worker process (node.RunPlugin). The plugin's file is
	// appended to it. It may be nil.
	Apart []string
	// Alone runs every plugin in a separate process, even if this process could open it.
	Alone bool
	// Fetch returns the weir executable with a checksum, or nil if no node has it. Fetch may be nil.
	Fetch func(sum string) (io.ReadCloser, error)

	mu     sync.Mutex
	opened map[string]func(map[string]string) (spi.Job, error) // by checksum
	code   map[string]string                                   // Manifest.Code of all that was opened

	verified sync.Map // by path: the checksum, size and time of the file when Verify last accepted it

	once   sync.Once // computes sum, the checksum of this process's executable
	sum    string
	sumErr error
}

// Load builds the job in the pack at path with params.
func (l *Loader) Load(path string, params map[string]string) (spi.Job, error) {
	m, err := Peek(path)
	if err != nil {
		return nil, err
	}
	build, err := l.open(path, m)
	if err != nil {
		return nil, err
	}
	return build(params)
}

// open returns the function that builds the job in a pack, and loads its plugin into this process if necessary.
func (l *Loader) open(path string, m *Manifest) (func(map[string]string) (spi.Job, error), error) {
	if m.IsText() {
		return l.openText(path, m)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	cached := l.opened[m.Sum]
	if cached != nil {
		return cached, nil
	}
	if m.Kind == KindStatic {
		return nil, fmt.Errorf("pack %s is static: it runs in a process of its own, not in this one", path)
	}
	so := l.pluginPath(m)
	if err := unpack(path, m, so); err != nil {
		return nil, err
	}
	other := l.conflictingPackage(m)
	if other != "" {
		return nil, fmt.Errorf("pack %s: this process has opened a job with another version of package %s", path, other)
	}
	f, err := OpenPlugin(so)
	if err != nil {
		return nil, fmt.Errorf("pack %s (built with %s, this weir with %s): %w", path, m.Go, runtime.Version(), err)
	}
	if l.opened == nil {
		l.opened, l.code = map[string]func(map[string]string) (spi.Job, error){}, map[string]string{}
	}
	maps.Copy(l.code, m.Code)
	l.opened[m.Sum] = f
	return f, nil
}

// conflictingPackage returns a package of m that an opened plugin has in another version, or "". Go itself compares
// only what packages export. If just the body of a function differs, it opens the plugin and runs the code that was
// loaded first.
func (l *Loader) conflictingPackage(m *Manifest) string {
	for _, path := range slices.Sorted(maps.Keys(m.Code)) {
		was := l.code[path]
		if was != "" && was != m.Code[path] {
			return path
		}
	}
	return ""
}

// pluginPath returns where the plugin of a pack is unpacked.
func (l *Loader) pluginPath(m *Manifest) string { return filepath.Join(l.Dir, m.Sum+".so") }

// unpack extracts the pack's code to file, unless that already has the right checksum, and verifies it.
func unpack(path string, m *Manifest, file string) error {
	if sum, err := sumOf(file); err == nil && sum == m.Sum {
		return nil
	}
	if err := extract(path, m.codeEntry(), file); err != nil {
		return fmt.Errorf("pack %s: %w", path, err)
	}
	if sum, err := sumOf(file); err != nil || sum != m.Sum {
		return fmt.Errorf("pack %s: its code has checksum %s, its manifest says %s: build it again", path, sum, m.Sum)
	}
	return nil
}

func extract(path, name, file string) error {
	z, err := zip.OpenReader(path)
	if err != nil {
		return err
	}
	defer z.Close()
	r, err := z.Open(name)
	if err != nil {
		return err
	}
	defer r.Close()
	return WriteWhole(file, r, 0o644)
}

// Describe returns the graph of a job with the schemas of its rows and states filled in, as a pack's manifest holds it.
// The error names every row or state type that cannot be serialized.
func Describe(job spi.Job) (dataflow.Graph, error) {
	g := job.Graph()
	rows, states := schemasOf(codec.ForRows), schemasOf(codec.Of)
	var errs []error
	for i := range g.Operators {
		op := &g.Operators[i]
		t := job.Elem(op.Name, 0)
		if t != nil {
			schema, err := rows(t)
			if err != nil {
				errs = append(errs, fmt.Errorf("operator %q: its rows cannot travel: %w", op.Name, err))
			} else {
				op.Schema = schema
			}
		}
		for _, st := range job.States(op.Name) {
			info := dataflow.StateInfo{Operator: op.Name, Name: st.Name, Kind: st.Kind, Panes: st.Panes}
			if err := describeState(&info, st, states); err != nil {
				errs = append(errs, fmt.Errorf("operator %q, state %q: %w", op.Name, st.Name, err))
			}
			for j := range op.States {
				if op.States[j].Name == st.Name {
					info.Key = cmp.Or(info.Key, op.States[j].Key) // or the key schema that the operator declares
					op.States[j] = info
				}
			}
		}
	}
	return g, errors.Join(errs...)
}

// schemasOf returns a function that finds the schema of a type, and compiles each type once.
func schemasOf[C spi.Codec](compile func(reflect.Type) (C, error)) func(reflect.Type) (string, error) {
	known := map[reflect.Type]string{}
	return func(t reflect.Type) (string, error) {
		if _, ok := known[t]; !ok {
			c, err := compile(t)
			if err != nil {
				return "", err
			}
			known[t] = c.Schema()
		}
		return known[t], nil
	}
}

func describeState(info *dataflow.StateInfo, st spi.StateType, schemaOf func(reflect.Type) (string, error)) (err error) {
	if st.Key != nil {
		info.Key, err = schemaOf(st.Key)
	}
	if st.Value != nil && err == nil {
		info.Schemas = make([]string, 1)
		info.Schemas[0], err = schemaOf(st.Value)
	}
	return err
}

// CheckStates refuses a job whose types cannot read the states that an older
// version wrote, naming the state, the field and both types.
func CheckStates(job spi.Job, old []dataflow.StateInfo) error {
	var errs []error
	for _, was := range old {
		for _, now := range job.States(was.Operator) {
			if now.Name != was.Name {
				continue
			}
			if err := checkState(was, now); err != nil {
				errs = append(errs, fmt.Errorf("state %q of operator %q cannot be restored: %w", was.Name, was.Operator, err))
			}
		}
	}
	return errors.Join(errs...)
}

func checkState(was dataflow.StateInfo, now spi.StateType) error {
	if was.Kind != now.Kind {
		return fmt.Errorf("it was a %s and is a %s now", was.Kind, now.Kind)
	}
	if now.Key != nil && was.Key != "" {
		k, err := codec.Of(now.Key)
		if err != nil {
			return err
		}
		if k.Schema() != was.Key {
			return fmt.Errorf("its key was %s and is %s now: keys cannot change", was.Key, k.Schema())
		}
	}
	if now.Value == nil {
		return nil
	}
	_, _, err := codec.NewStateCodec(now.Value, was.Schemas)
	return err
}
