package udf

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

// MaxBytes bounds the files of one function.
const MaxBytes = 16 << 20

// A Library is what a project offers: functions, requirements, and a folder of modules and data. The zero value and nil
// offer nothing.
type Library struct {
	Requirements string
	Folder       string   // its path in the project
	FS           fs.FS    // its content
	Paths        []string // of the modules and data files in FS

	functions map[string]*Function
	routines  Routines
	resolved  []*Function // local ones, in the library of a Bundle
}

// A Source says where a statement is written.
type Source struct {
	File, Text string
	Offset     int // in Text, from which the statement's positions count
}

// located returns a mistake in the statement with its line and column in the text.
func (s Source) located(e *syntax.Error) *syntax.Error {
	e.Pos += s.Offset
	return e.In(s.Text)
}

// Declare adds the function of a statement.
func (l *Library) Declare(s *syntax.CreateFunction, at Source) *syntax.Error {
	f, err := l.resolve(s, at)
	if err != nil {
		return err
	}
	if old := l.functions[f.Key()]; old != nil {
		return at.located(mistake(&s.Name, "the function %s is declared in %s already: give one of the two another name", f.Name, old.File))
	}
	if l.routines[f.Key()] != nil {
		return at.located(mistake(&s.Name, declaredTwice, f.Name))
	}
	l.add(f)
	return nil
}

const declaredTwice = "the function %s is declared twice: give one of the two another name"

// DeclareSQL adds an SQL function, whose body has some settings.
func (l *Library) DeclareSQL(s *syntax.CreateSQLFunction, settings dialect.Settings) *syntax.Error {
	key := strings.ToLower(s.Name.String())
	r, err := NewRoutine(s, &settings)
	switch {
	case err != nil:
		return err
	case len(s.Name) > 1:
		return mistake(&s.Name[0], "a function of a project is in no database: call it %s", s.Name[len(s.Name)-1].Name)
	case l.routines[key] != nil || l.functions[key] != nil:
		return mistake(&s.Name[0], declaredTwice, s.Name)
	case l.routines == nil:
		l.routines = Routines{}
	}
	l.routines[key] = r
	return nil
}

// Routines returns the SQL functions. The caller must not change them.
func (l *Library) Routines() Routines {
	if l == nil {
		return nil
	}
	return l.routines
}

// WithRoutines returns a copy of the library that has other SQL functions.
func (l *Library) WithRoutines(all Routines) *Library {
	other := *cmp.Or(l, new(Library))
	other.routines = all
	return &other
}

func (l *Library) add(f *Function) {
	if l.functions == nil {
		l.functions = map[string]*Function{}
	}
	l.functions[f.Key()] = f
}

// resolve returns the function of a statement, with the files that it needs.
func (l *Library) resolve(s *syntax.CreateFunction, at Source) (*Function, *syntax.Error) {
	d, invalid := declarationOf(s)
	if invalid != nil {
		return nil, at.located(invalid)
	}
	if i := slices.IndexFunc(l.resolved, func(f *Function) bool { return reflect.DeepEqual(f.Declaration, d) }); i >= 0 {
		return new(*l.resolved[i]), nil
	}
	f := &Function{Declaration: d, Requirements: l.Requirements, File: at.File, Line: 1 + strings.Count(at.Text[:at.Offset+s.Body.From], "\n"), Folder: l.Folder}
	if d.PySpark != nil {
		f.Requirements = WithPySpark(f.Requirements)
	}
	err := l.collect(f)
	if err == nil {
		err = f.derive()
	}
	if err != nil {
		return nil, at.located(mistake(s.Body, "%v", err))
	}
	return f, nil
}

var importLine = regexp.MustCompile(`(?m)^.*import(?:.*\\\r?\n)*.*$`)

// collect gives a function the modules that it imports and the data files that it names, directly or through those
// modules. A function gets no other file, so a file that this misses causes an error and never a stale result.
func (l *Library) collect(f *Function) error {
	code, imports := f.Code, ""
	if f.Code == "" {
		imports, _, _ = strings.Cut(f.Handler, ".")
	}
	for read := 0; read == 0 || read < len(code); {
		imports += "\n" + strings.Join(importLine.FindAllString(code[read:], -1), "\n")
		code += "\n"
		read = len(code)
		for _, name := range l.Paths {
			if isModule(name) && f.Files[name] == "" && mentions(imports, strings.TrimSuffix(topOf(name), ".py")) {
				content, err := l.attach(f, name)
				if err != nil {
					return err
				}
				code += string(content)
			}
		}
	}
	named, picked := map[string]bool{}, map[string]bool{} // files, and the folders that hold one of them
	for _, name := range l.Paths {
		if !isModule(name) && mentions(code, path.Base(name)) {
			named[name], picked[topOf(name)] = true, true
		}
	}
	for _, name := range l.Paths {
		if top := topOf(name); named[name] || !isModule(name) && !picked[top] && mentions(code, top) {
			if _, err := l.attach(f, name); err != nil {
				return err
			}
		}
	}
	return nil
}

func isModule(name string) bool { return strings.HasSuffix(name, ".py") }

// topOf returns the first element of a path.
func topOf(name string) string {
	top, _, _ := strings.Cut(name, "/")
	return top
}

// mentions reports whether a text has a word that is not part of a longer one.
func mentions(text, word string) bool {
	return strings.Contains(text, word) && regexp.MustCompile(`(^|\W)`+regexp.QuoteMeta(word)+`($|\W)`).MatchString(text)
}

// attach adds a file to a function, and returns its content.
func (l *Library) attach(f *Function, name string) ([]byte, error) {
	info, err := fs.Stat(l.FS, name)
	if err != nil {
		return nil, err
	}
	size := info.Size()
	for _, content := range f.contents {
		size += int64(len(content))
	}
	if size > MaxBytes {
		return nil, fmt.Errorf("with %s, the files of %s are larger than %d MiB: publish the model as a package and require that, or load it from a shared path",
			path.Join(l.Folder, name), f.Name, MaxBytes>>20)
	}
	content, err := fs.ReadFile(l.FS, name)
	if err != nil {
		return nil, err
	}
	if f.Files == nil {
		f.Files, f.contents = map[string]string{}, map[string][]byte{}
	}
	sum := checksum(content)
	f.Files[name], f.contents[sum] = sum, content
	return content, nil
}
