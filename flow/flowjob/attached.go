package flowjob

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// fileMark begins a file that goes with a flow, behind its text: its name, and then what it holds in base64
// (docs/internals/format/flow.md).
const fileMark = "\n--- # file "

// cutFiles takes the files that go with a flow from its text, and returns the rest.
func (f *Flow) cutFiles(text []byte) ([]byte, error) {
	parts := bytes.Split(text, []byte(fileMark))
	f.files = map[string][]byte{}
	for _, p := range parts[1:] {
		name, inside, _ := bytes.Cut(p, []byte("\n"))
		content, err := base64.StdEncoding.DecodeString(string(inside))
		if err != nil {
			return nil, fmt.Errorf("%s: the file %s that goes with it is damaged: %w", f.file, name, err)
		}
		f.files[string(name)] = content
	}
	return parts[0], nil
}

// attached returns a file that goes with the flow. Of one that was just written it lies beside it, and belongs to its
// text from now on.
func (f *Flow) attached(name string) ([]byte, error) {
	if content, ok := f.files[name]; ok {
		return content, nil
	}
	content, err := f.readFile(f.pathOf(name))
	if err == nil {
		f.attach(name, content)
	}
	return content, err
}

func (f *Flow) pathOf(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(f.file), name)
}

func (f *Flow) readFile(path string) ([]byte, error) {
	if f.read != nil {
		return f.read(path)
	}
	return os.ReadFile(path)
}

// Written returns what the author wrote of Flow.Text, without the files and the records that were attached to it.
func Written(text []byte) []byte {
	text, _, _ = bytes.Cut(text, []byte(againMark))
	text, _, _ = bytes.Cut(text, []byte(fileMark))
	return text
}

func (f *Flow) attach(name string, content []byte) {
	f.files[name] = content
	f.text = slices.Concat(f.text, attachment(name, content))
}

func attachment(name string, content []byte) []byte {
	return []byte(fileMark + name + "\n" + base64.StdEncoding.EncodeToString(content))
}

// Repeats reports whether the flow is what the author of a stored text wrote, with the same files and defaults. Only
// what Weir adds may differ: the plans of queries, and the dialect of a flow that names none.
func (f *Flow) Repeats(stored []byte) bool {
	other := new(Flow)
	written, err := other.cutFiles(stored)
	if err != nil || !bytes.Equal(written, Written(f.text)) {
		return false
	}
	var defaults [2]map[string]string
	for i, files := range []map[string][]byte{f.files, other.files} {
		_ = json.Unmarshal(files[defaultsFile], &defaults[i]) // there may be none
	}
	if f.unnamedDialect && defaults[1][dialectKey] == "" {
		delete(defaults[0], dialectKey)
	}
	own := maps.Clone(f.files)
	for _, files := range []map[string][]byte{own, other.files} {
		maps.DeleteFunc(files, func(name string, _ []byte) bool { return isAddedByWeir(name) })
	}
	return maps.Equal(defaults[0], defaults[1]) && maps.EqualFunc(own, other.files, bytes.Equal)
}

func isAddedByWeir(name string) bool {
	return name == defaultsFile || strings.HasPrefix(name, planFilePrefix) && strings.HasSuffix(name, ".json")
}

// IsMadeOf reports whether a stored flow has a text, and the files that lie beside it now. Unlike Repeats, it needs no
// text that compiles, and does not compare functions and defaults.
func (f *Flow) IsMadeOf(text []byte, readFile func(path string) ([]byte, error)) bool {
	for name, stored := range f.files {
		if isAddedByWeir(name) || name == functionsFile || name == routinesFile {
			continue
		}
		if content, err := readFile(f.pathOf(name)); err != nil || !bytes.Equal(content, stored) {
			return false
		}
	}
	return bytes.Equal(Written(f.text), text)
}
