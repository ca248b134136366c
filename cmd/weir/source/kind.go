package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A fileKind is a kind of file that users pass to weir. A command that is given the wrong kind says what the file
// is and which command takes it, in place of the complaints of a parser that was never meant to read it.
type fileKind struct {
	name string // with its article
	use  string // the commands that take such a file; FILE is its path
}

var (
	flowFile    = fileKind{"a flow", "check it with weir check FILE, or run it with weir run FILE"}
	dagFile     = fileKind{"a DAG", "check it with weir check FILE, or schedule it with weir dag submit FILE"}
	pythonFile  = fileKind{"a Python file", "if it defines Airflow DAGs, schedule them with weir dag submit FILE"}
	sqlFile     = fileKind{"a SQL script", "run it with weir sql -f FILE"}
	sqlJobFile  = fileKind{"an SQL job", "check it with weir check FILE, or run it with weir run FILE"}
	goFile      = fileKind{"a Go source file", "pass the folder that contains FILE to weir run or weir build"}
	jarFile     = fileKind{"a Java archive", "Weir cannot run FILE, because its jobs are flows, SQL files or Go packages"}
	flumeFile   = fileKind{"a Flume configuration", "run it with weir agent FILE, or convert it with weir flow import FILE"}
	nifiFile    = fileKind{"a NiFi flow definition", "convert it with weir flow import FILE"}
	packFile    = fileKind{"a pack", "run it with weir run FILE"}
	goFolder    = fileKind{"a Go job", "run it with weir run FILE"} // only kindToExamine tells these two
	goPackFile  = fileKind{"the pack of a Go job", "run it with weir run FILE"}
	unknownFile = fileKind{}
)

var kindByExtension = map[string]fileKind{".py": pythonFile, ".sql": sqlFile, ".go": goFile, ".jar": jarFile, pack.Suffix: packFile}

var (
	flowKey = regexp.MustCompile(`(?m)^flow:`)
	dagKey  = regexp.MustCompile(`(?m)^dag:`)
)

// kindOfFile tells what a file is, by its extension or else by how it begins. It does not read pipes, which would
// lose what is read.
func kindOfFile(path string) fileKind {
	if st, err := os.Stat(path); err != nil || !st.Mode().IsRegular() {
		return unknownFile
	}
	if jobfile.IsSQL(path) {
		if text, err := os.ReadFile(path); err != nil || sqljob.KindOf(text) != sqljob.Script { // its reader reports an error
			return sqlJobFile
		}
	}
	if kind, ok := kindByExtension[strings.ToLower(filepath.Ext(path))]; ok {
		return kind
	}
	switch head := headOf(path); {
	case bytes.HasPrefix(head, []byte("PK\x03\x04")): // a zip archive
		return packFile
	case flowKey.Match(head):
		return flowFile
	case dagKey.Match(head):
		return dagFile
	case ofAgent.Match(head):
		return flumeFile
	case bytes.Contains(head, []byte(`"flowContents"`)), bytes.Contains(head, []byte("<template")) && bytes.Contains(head, []byte("<snippet>")):
		return nifiFile
	}
	return unknownFile
}

// headOf returns the beginning of a file, or nothing if it cannot be read.
func headOf(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 64<<10))
	if err != nil {
		return nil
	}
	return head
}

// A wrongKindError reports a file of one kind where another kind is wanted.
type wrongKindError struct {
	path   string
	is     fileKind
	wanted string // with its article
}

func (e wrongKindError) Error() string {
	return fmt.Sprintf("%s is %s, not %s: %s", e.path, e.is.name, e.wanted, strings.ReplaceAll(e.is.use, "FILE", e.path))
}

// orWrongKind replaces the error of reading a file as the wanted kind, if the file is recognized as another kind.
func orWrongKind(err error, path string, wanted fileKind) error {
	if err == nil {
		return nil
	}
	if kind := kindOfFile(path); kind != unknownFile && kind != wanted {
		return wrongKindError{path, kind, wanted.name}
	}
	return err
}

// notAFlow says what a YAML file without a flow is.
func notAFlow(path string) error {
	return orWrongKind(fmt.Errorf("%s is not a flow: it has no key flow: NAME", path), path, flowFile)
}

// checkPack refuses a file that is given as a job and is not a pack. The caller has ruled out flows, SQL jobs and folders.
func checkPack(path string) error {
	if st, err := os.Stat(path); err != nil || !st.Mode().IsRegular() {
		return nil // opening it tells more
	}
	switch kind := kindOfFile(path); kind {
	case packFile:
		return nil
	case flowFile:
		return fmt.Errorf("%s looks like a flow: give its name the extension .yaml or .yml", path)
	case unknownFile:
		return fmt.Errorf("%s is not a job: %s", path, nameAJob)
	default:
		return wrongKindError{path, kind, "a job"}
	}
}
