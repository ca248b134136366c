package source

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A Kind is a kind of file that users pass to weir. A command that is given the wrong kind says what the file
// is and which command takes it, in place of the complaints of a parser that was never meant to read it.
type Kind struct {
	Name string // with its article
	use  string // the commands that take such a file; FILE is its path
}

// The kinds of files.
var (
	FlowFile    = Kind{"a flow", "check it with weir check FILE, or run it with weir run FILE"}
	DAGFile     = Kind{"a DAG", "check it with weir check FILE, or schedule it with weir dag submit FILE"}
	PythonFile  = Kind{"a Python file", "if it defines Airflow DAGs, schedule them with weir dag submit FILE; weir run FILE runs a PySpark script"}
	SQLFile     = Kind{"a SQL script", "run it with weir sql -f FILE"}
	SQLJobFile  = Kind{"an SQL job", "check it with weir check FILE, or run it with weir run FILE"}
	GoFile      = Kind{"a Go source file", "pass the folder that contains FILE to weir run or weir build"}
	JarFile     = Kind{"a Java archive", "Weir cannot run FILE, because its jobs are flows, SQL files or Go packages"}
	FlumeFile   = Kind{"a Flume configuration", "run it with weir agent FILE, or convert it with weir flow import FILE"}
	NiFiFile    = Kind{"a NiFi flow definition", "convert it with weir flow import FILE"}
	PackFile    = Kind{"a pack", "run it with weir run FILE"}
	GoFolder    = Kind{"a Go job", "run it with weir run FILE"} // KindOf does not return these two
	GoPackFile  = Kind{"the pack of a Go job", "run it with weir run FILE"}
	UnknownFile = Kind{}
)

var kindByExtension = map[string]Kind{".py": PythonFile, ".sql": SQLFile, ".go": GoFile, ".jar": JarFile, pack.Suffix: PackFile}

var (
	flowKey = regexp.MustCompile(`(?m)^(\{ *)?["']?flow["']? *:`)
	dagKey  = regexp.MustCompile(`(?m)^(\{ *)?["']?dag["']? *:`)
)

// KindOf tells what a file is, by its extension or else by how it begins. It does not read pipes, which would
// lose what is read.
func KindOf(path string) Kind {
	if st, err := os.Stat(path); err != nil || !st.Mode().IsRegular() {
		return UnknownFile
	}
	if jobfile.IsSQL(path) {
		if text, _ := charset.ReadFile(path); text == nil || sqljob.KindOf(text) != sqljob.Script { // its reader reports errors
			return SQLJobFile
		}
	}
	if kind, ok := kindByExtension[strings.ToLower(filepath.Ext(path))]; ok {
		return kind
	}
	switch head := Head(path); {
	case bytes.HasPrefix(head, []byte("PK\x03\x04")): // a zip archive
		return PackFile
	case flowKey.Match(head):
		return FlowFile
	case dagKey.Match(head):
		return DAGFile
	case ofAgent.Match(head):
		return FlumeFile
	case bytes.Contains(head, []byte(`"flowContents"`)), bytes.Contains(head, []byte("<template")) && bytes.Contains(head, []byte("<snippet>")):
		return NiFiFile
	}
	return UnknownFile
}

// Head returns the beginning of a file, or nothing if it cannot be read.
func Head(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 64<<10))
	if err != nil {
		return nil
	}
	if text, _ := charset.Decode(path, head); text != nil { // it may end within a character
		return text
	}
	return head
}

// A WrongKindError reports a file of one kind where another kind is wanted.
type WrongKindError struct {
	path   string
	is     Kind
	wanted string // with its article
}

// WrongKind returns a WrongKindError. wanted has its article, as in "a flow".
func WrongKind(path string, is Kind, wanted string) error { return WrongKindError{path, is, wanted} }

func (e WrongKindError) Error() string {
	return fmt.Sprintf("%s is %s, not %s: %s", e.path, e.is.Name, e.wanted, strings.ReplaceAll(e.is.use, "FILE", e.path))
}

// OrWrongKind replaces the error of reading a file as the wanted kind, if the file is recognized as another kind.
func OrWrongKind(err error, path string, wanted Kind) error {
	if err == nil {
		return nil
	}
	if kind := KindOf(path); kind != UnknownFile && kind != wanted {
		return WrongKindError{path, kind, wanted.Name}
	}
	return err
}

// NotAFlow says what a YAML file without a flow is.
func NotAFlow(path string) error {
	return OrWrongKind(fmt.Errorf("%s is not a flow: it has no key flow: NAME", path), path, FlowFile)
}

// CheckPack refuses a file that is given as a job and is not a pack. The caller has ruled out flows, SQL jobs and folders.
func CheckPack(path string) error {
	if st, err := os.Stat(path); err != nil || !st.Mode().IsRegular() {
		return nil // opening it tells more
	}
	switch kind := KindOf(path); kind {
	case PackFile:
		return nil
	case FlowFile:
		return fmt.Errorf("%s looks like a flow: give its name the extension .yaml or .yml", path)
	case UnknownFile:
		return fmt.Errorf("%s is not a job: %s", path, NameAJob)
	default:
		return WrongKindError{path, kind, "a job"}
	}
}
