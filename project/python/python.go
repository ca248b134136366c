// Package python reads the functions of a project, in Python and in SQL: the declarations, modules and data in its
// functions folder, and its requirements. It needs no Python. docs/reference/python.md is the manual.
//
// Concurrency: a Library does not change after Load. Durability: none.
package python

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/sql/udf"
)

// A Library is the functions of a project. A nil Library is that of a file outside of all projects.
type Library struct {
	files        []string
	functions    udf.Library
	requirements string // the file's path in the project
	language     schedule.Language
}

// Load reads the functions of a project, which need not have any. Mistakes are yamlfile.Faults.
func Load(c *config.Config) (*Library, error) {
	clean := func(name, otherwise string) string { return filepath.ToSlash(filepath.Clean(cmp.Or(name, otherwise))) }
	l := &Library{requirements: clean(c.Python.Requirements.Value, "requirements.txt"), language: c.Language}
	l.functions.Folder = clean(c.Python.Functions.Value, "functions")
	l.functions.FS = os.DirFS(c.Path(l.functions.Folder))

	var faults yamlfile.Faults
	// Only a path that weir.yaml gives must exist.
	check := func(given config.Pinned, name string, err error) {
		if err != nil && (given.Line > 0 || !errors.Is(err, fs.ErrNotExist)) {
			faults = append(faults, c.Fault(given.Position, "%s cannot be read: %v", name, err))
		}
	}
	text, err := charset.ReadFile(c.Path(l.requirements))
	check(c.Python.Requirements, l.requirements, err)
	if err == nil {
		l.files = append(l.files, l.requirements)
	}
	faults = append(faults, l.require(c.Path(l.requirements), string(text))...)
	scripts, err := l.list()
	check(c.Python.Functions, l.functions.Folder, err)
	for _, name := range slices.Concat(scripts, l.functions.Paths) {
		l.files = append(l.files, path.Join(l.functions.Folder, name))
	}
	for _, name := range scripts {
		faults = append(faults, l.declare(c, path.Join(l.functions.Folder, name))...)
	}
	if faults != nil {
		return nil, faults
	}
	return l, nil
}

// Find returns the library of the project that a folder is in, or nil if it is in none.
func Find(dir string) (*Library, error) {
	c, err := config.Find(dir)
	if c == nil {
		return nil, err
	}
	return Load(c)
}

// list notes the modules and data files of the folder, and returns its SQL files.
func (l *Library) list() (scripts []string, err error) {
	err = fs.WalkDir(l.functions.FS, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
		case entry.IsDir() && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "__pycache__"):
			return fs.SkipDir
		case entry.IsDir() || strings.HasPrefix(entry.Name(), "."):
		case strings.EqualFold(path.Ext(name), ".sql"):
			scripts = append(scripts, name)
		default:
			l.functions.Paths = append(l.functions.Paths, name)
		}
		return err
	})
	return scripts, err
}

var (
	requirementComment = regexp.MustCompile(`(^|\s)#.*`)
	localRequirement   = regexp.MustCompile(`^(-[rce]|--(requirement|constraint|editable|hash)\b|\.)|\s--hash\b`)
)

// require takes the lines of a requirements file. Comments are left out, so that they change no function's version.
func (l *Library) require(file, text string) (faults yamlfile.Faults) {
	for i, line := range strings.Split(text, "\n") {
		switch line = strings.TrimSpace(requirementComment.ReplaceAllString(line, "")); {
		case localRequirement.MatchString(line):
			faults = append(faults, yamlfile.Fault{File: file, Line: i + 1, Column: 1,
				Text: "other files, local paths and hashes are not supported, because only this file's text reaches the nodes: list each package with its version"})
		case line != "":
			l.functions.Requirements += line + "\n"
		}
	}
	return faults
}

// declare adds the functions of an SQL file.
func (l *Library) declare(c *config.Config, name string) (faults yamlfile.Faults) {
	content, err := charset.ReadFile(c.Path(name))
	if faults, ok := errors.AsType[yamlfile.Faults](err); ok {
		return faults
	}
	if err != nil {
		return yamlfile.Faults{{File: c.Path(name), Line: 1, Column: 1, Text: err.Error()}}
	}
	text := string(content)
	statements, mistakes := syntax.ParseScript(text, syntax.Spark)
	for _, s := range statements {
		var e *syntax.Error
		switch n := s.(type) {
		case *syntax.CreateFunction:
			e = l.functions.Declare(n, udf.Source{File: name, Text: text})
		case *syntax.CreateSQLFunction:
			e = l.functions.DeclareSQL(n, c.Language.Settings)
		default:
			e = &syntax.Error{Pos: s.Pos().From,
				Message: "a file in the functions folder has only CREATE FUNCTION statements: move this one to another folder"}
		}
		if e != nil {
			mistakes = append(mistakes, e)
		}
	}
	for _, e := range mistakes {
		e = e.In(text)
		faults = append(faults, yamlfile.Fault{File: c.Path(name), Line: e.Line, Column: e.Column, Text: e.Message})
	}
	return faults
}

// Functions returns the library as compilers take it.
func (l *Library) Functions() *udf.Library {
	if l == nil {
		return nil
	}
	return &l.functions
}

// Requirements returns the packages that the project needs, as pip takes them.
func (l *Library) Requirements() string { return l.functions.Requirements }

// Language returns that of the project.
func (l *Library) Language() schedule.Language {
	if l == nil {
		return schedule.Language{}
	}
	return l.language
}

// Files returns the paths in the project of all files that the library consists of.
func (l *Library) Files() []string { return l.files }

// Owns reports whether a path in the project is the requirements file, the functions folder, or something in that.
func (l *Library) Owns(relativePath string) bool {
	name := filepath.ToSlash(filepath.Clean(relativePath))
	return l != nil && (name == l.requirements || name == l.functions.Folder || strings.HasPrefix(name, l.functions.Folder+"/"))
}

// Attach gives each sql and expect task of a DAG the functions that it uses, as files of the DAG. Call it before signing.
func (l *Library) Attach(d *schedule.DAG) error {
	l.AttachToScripts(d)
	for _, t := range d.Tasks {
		_, rules := t.Rules()
		script := strings.Join(rules, "\n")
		file, isSQL := t.SQLFile()
		if isSQL {
			script = d.Files[file]
		}
		used, err := l.UsedBy(file, script, t.SQLDialect())
		if err == nil {
			err = Give(d, t.Process, used)
		}
		if called := l.Functions().Routines().NamedIn(script, t.SQLDialect()); err == nil && len(called) > 0 {
			err = attach(d, t.Process, routinesVariable, called)
		}
		if err != nil {
			return fmt.Errorf("task %s of DAG %s: %w", t.Name, d.Name, err)
		}
	}
	return nil
}

// UsedBy returns the Python functions that a batch script calls or declares.
func (l *Library) UsedBy(file, script string, d syntax.Dialect) (used udf.Bundle, err error) {
	scope := udf.NewScope(l.Functions())
	for _, span := range syntax.Split(script, d) {
		text := span.Of(script)
		s, _ := syntax.Parse(text, d) // the task reports its mistakes
		if n, ok := s.(*syntax.CreateFunction); ok {
			if _, e := scope.Declare(n, udf.Source{File: file, Text: script, Offset: span.From}); e != nil {
				return nil, fmt.Errorf("%s: %w", file, e)
			}
		}
		used = used.With(scope.CalledBy(text, d, l.Functions().Routines().NamedIn(text, d))...)
	}
	return used, nil
}

// These variables name the files with the Python functions and the SQL functions of a task.
const (
	taskVariable     = "WEIR_FUNCTIONS"
	routinesVariable = "WEIR_SQL_FUNCTIONS"
)

// Give adds functions to a DAG, for the process of one of its sql tasks. Tasks with the same functions share a file.
func Give(d *schedule.DAG, p *schedule.Process, functions udf.Bundle) error {
	if len(functions) == 0 {
		return nil
	}
	return attach(d, p, taskVariable, functions)
}

func attach(d *schedule.DAG, p *schedule.Process, variable string, functions json.Marshaler) error {
	text, err := json.Marshal(functions)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("functions-%.8x.json", sha256.Sum256(text))
	d.Files[name] = string(text)
	setVariable(p, variable, name)
	return nil
}

func setVariable(p *schedule.Process, name, value string) {
	env := map[string]string{} // tasks may share theirs
	maps.Copy(env, p.Env)
	env[name], p.Env = value, env
}

// RoutinesOf returns the SQL functions that Attach has given to the process of a task.
func RoutinesOf(d *schedule.DAG, p *schedule.Process) (all udf.Routines, err error) {
	if text, ok := d.Files[p.Env[routinesVariable]]; ok {
		err = json.Unmarshal([]byte(text), &all)
	}
	return all, err
}

// ForSession returns the functions for a batch session: in a task of a DAG those that came with it, and otherwise
// those of the project that the first of its files is in, or else the current folder. It also returns that project,
// or nil.
func ForSession(files ...string) (*udf.Library, *config.Config, error) {
	if os.Getenv(taskVariable) != "" || os.Getenv("WEIR_TASK") != "" { // its folder may lie in an unrelated project
		var functions udf.Bundle
		var routines udf.Routines
		err := cmp.Or(readAttached(taskVariable, &functions), readAttached(routinesVariable, &routines))
		return functions.Library().WithRoutines(routines), nil, err
	}
	c, err := config.Find(filepath.Dir(cmp.Or(files...)))
	if c == nil && err == nil {
		c, err = config.Find(".")
	}
	if c == nil {
		return nil, nil, err
	}
	l, err := Load(c)
	return l.Functions(), c, err
}

// readAttached reads the file that a variable names, if that is set.
func readAttached(variable string, functions json.Unmarshaler) error {
	file := os.Getenv(variable)
	if file == "" {
		return nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, functions); err != nil {
		return fmt.Errorf("the functions of this task cannot be opened: %w; if a newer weir submitted it, upgrade this one",
			err)
	}
	return nil
}

// Remote is the functions of a project as a job manager passes them to the process of a query.
type Remote struct {
	SQL map[string]string // as udf.Routines.Texts returns them
	Dir string            // the project's folder, if the query may call its Python functions
}

// Open returns the functions.
func (r Remote) Open() (*udf.Library, error) {
	var l *Library
	routines, err := udf.ParseRoutines(r.SQL)
	if err == nil && r.Dir != "" {
		l, err = Find(r.Dir)
	}
	return l.Functions().WithRoutines(routines), err
}
