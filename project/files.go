package project

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/dbt"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/pypipeline"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// maxFileBytes is the size of the largest definition that is read.
const maxFileBytes = 16 << 20

// A fileKind says what a file is to a project.
type fileKind int

const (
	passiveFile fileKind = iota // data or documentation
	unknownFile                 // it is named in a warning
	strayFile                   // it is a mistake, unless a DAG uses it
	jobFile
	packFile
	goFolder
	dagFile
	airflowFile
)

// passiveExtensions are those of files that define nothing.
var passiveExtensions = []string{
	".md", ".txt", ".rst", ".png", ".jpg", ".svg", ".pdf", ".ipynb", ".pyc", ".toml", ".lock", ".mod", ".sum", ".wasm",
	".json", ".jsonl", ".ndjson", ".csv", ".tsv", ".log", ".parquet", ".xlsx", ".xml", ".gz", ".zst", ".done",
}

var (
	passiveNames = regexp.MustCompile(`^(README|LICENSE|NOTICE|CODEOWNERS|Makefile|Dockerfile)|~$`)
	flowKey      = regexp.MustCompile(`(?m)(^|^\{ *)["']?flow["']? *:`)
	dagKey       = regexp.MustCompile(`(?m)(^|^\{ *)["']?dag["']? *:`)
	airflowDAG   = regexp.MustCompile(`(?ms)^\s*(from|import) +airflow\b.*(\bDAG *\(|@dag\b)`)
	goBuild      = regexp.MustCompile(`(?m)^func Build\(\w+ \*stream\.Graph\)`)
)

// walk calls f for each file of a project that is not hidden or ignored, in lexical order.
func walk(c *config.Config, f func(s source, entry fs.DirEntry) error) error {
	root := c.Dir + string(filepath.Separator) // so that a link to the folder is followed
	return filepath.WalkDir(root, func(at string, entry fs.DirEntry, err error) error {
		if err != nil || at == root {
			return err
		}
		relative, err := filepath.Rel(c.Dir, at)
		if err != nil {
			return err
		}
		s := source{File: filepath.ToSlash(relative), Path: at}
		switch skip := strings.HasPrefix(entry.Name(), ".") || isIgnored(c, s.File); {
		case entry.IsDir() && (skip || isForeign(s)),
			entry.IsDir() && path.Dir(s.File) == c.DBT.Value && slices.Contains(dbt.Generated, entry.Name()):
			return fs.SkipDir
		case entry.IsDir() || skip:
			return nil
		}
		return f(s, entry)
	})
}

// isIgnored reports whether a pattern matches a path. One without a slash matches a name in any folder, as in git.
func isIgnored(c *config.Config, file string) bool {
	return slices.ContainsFunc(c.Ignore, func(p config.Pinned) bool {
		pattern, name := strings.TrimSuffix(strings.TrimSuffix(p.Value, "/**"), "/"), file
		if !strings.Contains(pattern, "/") {
			name = path.Base(file)
		}
		matches, _ := path.Match(strings.TrimPrefix(pattern, "/"), name) // the project file has checked the pattern
		return matches
	})
}

// isForeign reports whether a folder holds what tools generate, or another project.
func isForeign(folder source) bool {
	if slices.Contains([]string{config.DataFolder, "__pycache__", "node_modules"}, path.Base(folder.File)) {
		return true
	}
	for _, marker := range []string{"pyvenv.cfg", "raft/log.db"} {
		if _, err := os.Stat(filepath.Join(folder.Path, marker)); err == nil {
			return true
		}
	}
	return config.IsProject(folder.Path)
}

// Fingerprint changes when a file of the project is saved, added or removed. Data outside the functions does not count.
func Fingerprint(c *config.Config) (uint64, error) {
	sum := fnv.New64a()
	err := walk(c, func(s source, _ fs.DirEntry) error {
		if isPassive(s.File) && s.File != c.Python.Requirements.Value && !strings.HasPrefix(s.File, c.Python.Functions.Value+"/") {
			return nil
		}
		if info, err := os.Stat(s.Path); err == nil { // an editor may just be replacing it
			fmt.Fprintln(sum, s.File, info.Size(), info.ModTime().UnixNano())
		}
		return nil
	})
	return sum.Sum64(), err
}

func isPassive(file string) bool {
	return slices.Contains(passiveExtensions, strings.ToLower(path.Ext(file))) || passiveNames.MatchString(path.Base(file))
}

// classify tells what a file is. It reads the text of those that can define something.
func classify(s *source) (fileKind, error) {
	extension := strings.ToLower(path.Ext(s.File))
	switch {
	case isPassive(s.File) && (extension == ".sql" || extension == ".py" || jobfile.IsFlow(s.File)): // LICENSES.sql may be meant as a job
		return unknownFile, nil
	case isPassive(s.File):
		return passiveFile, nil
	case extension == pack.Suffix:
		return packFile, nil
	case !jobfile.IsFlow(s.File) && !slices.Contains([]string{".sql", ".py", ".go"}, extension):
		return unknownFile, nil
	}
	if err := s.read(); err != nil {
		return unknownFile, err
	}
	var misencoded error // of other files than definitions, whoever uses them reports that
	s.text, misencoded = charset.Decode(s.Path, s.text)
	switch {
	case definesJob(s.File, s.text), extension == ".py" && bytes.HasPrefix(s.text, []byte(pypipeline.Mark)):
		return jobFile, misencoded
	case extension == ".go" && goBuild.Match(s.text):
		return goFolder, nil
	case extension == ".go":
		return passiveFile, nil
	case extension == ".py" && airflowDAG.Match(s.text):
		return airflowFile, nil
	case !jobfile.IsFlow(s.File):
		return strayFile, nil
	case dagKey.Match(s.text):
		return dagFile, misencoded
	}
	if sqljob.TestedBy(s.Path) != "" {
		return passiveFile, nil
	}
	return strayFile, nil
}

// definesJob reports whether a file with this text is a flow or an SQL job, even one with mistakes.
func definesJob(file string, text []byte) bool {
	return jobfile.IsFlow(file) && flowKey.Match(text) || jobfile.IsSQL(file) && sqljob.KindOf(text) == sqljob.Writer
}

func (s *source) read() error {
	info, err := os.Stat(s.Path)
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file", s.Path)
	case info.Size() > maxFileBytes:
		return fmt.Errorf("%s has more than %d MiB: split it, or list it under ignore in %s", s.Path, maxFileBytes>>20, config.FileName)
	}
	s.text, err = os.ReadFile(s.Path)
	return err
}

// whyStray says what is wrong with a file that nothing uses.
func whyStray(s source) string {
	why := "this file begins with neither flow: NAME nor dag: NAME: add that line"
	switch {
	case strings.HasSuffix(s.File, sqljob.TestSuffix):
		why = "these are the tests of " + strings.TrimSuffix(path.Base(s.File), sqljob.TestSuffix) +
			".sql, which does not exist: name the file after its job"
	case jobfile.IsSQL(s.File):
		why = "this file has no materialized view, 'connector' or 'pipeline.name', and no DAG runs it: " +
			"write CREATE MATERIALIZED VIEW NAME AS before its query"
	case !jobfile.IsFlow(s.File):
		why = "this file defines no pipeline and no Airflow DAG, is not in the folder of the functions, and nothing uses it: move it"
	}
	return why + ", or list the file under ignore in " + config.FileName
}

// fault returns a mistake at the first place where the file has one of some names, or else at its start.
func (s source) fault(names []string, format string, args ...any) yamlfile.Fault {
	line, column, _ := s.find(names)
	return yamlfile.Fault{File: s.Path, Line: line, Column: column, Text: fmt.Sprintf(format, args...)}
}

// find returns where one of some names first stands as a word outside comments. An earlier name is preferred, and in
// SQL so is the place of a table, since a column or an alias may have the same name.
func (s source) find(names []string) (line, column int, found bool) {
	comment, prefixes := `#.*`, []string{`^|[^\w.]`}
	if jobfile.IsSQL(s.File) {
		comment = `--.*`
		prefixes = slices.Insert(prefixes, 0, `\b(?:FROM|JOIN|STREAM|INTO|UPDATE|TABLE|VIEW|EXISTS)[\s("\x60]+`)
	}
	code := regexp.MustCompile(comment).ReplaceAll(s.text, nil)
	for _, name := range names {
		name = regexp.QuoteMeta(strings.ToValidUTF8(name, ""))
		for _, prefix := range prefixes {
			word := regexp.MustCompile(`(?i)(?:` + prefix + `)(` + name + `)(?:[^\w.]|$)`)
			if at := word.FindSubmatchIndex(code); at != nil {
				lines := bytes.Split(code[:at[2]], []byte("\n"))
				return len(lines), utf8.RuneCount(lines[len(lines)-1]) + 1, true
			}
		}
	}
	return 1, 1, false
}
