package dagfolder

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/schedule/bundle"
)

const airflowIgnoreFile = ".airflowignore"

// An AirflowIgnore applies the .airflowignore files of a folder and its subfolders.
type AirflowIgnore struct {
	dir     string
	regexps bool
	scopes  map[string]scope // by subfolder
}

// A scope has the patterns that apply in one folder.
type scope struct {
	ignored bool // the folder as a whole
	globs   bundle.Rules
	regexps []*regexp.Regexp
}

// NewAirflowIgnore returns the rules of a folder. Patterns are globs, or regular expressions as in Airflow 2.
func NewAirflowIgnore(dir string, airflow2 bool) *AirflowIgnore {
	return &AirflowIgnore{dir: dir, regexps: airflow2, scopes: map[string]scope{}}
}

// Matches reports whether a file is ignored. Its name is relative to the folder and has slashes.
func (a *AirflowIgnore) Matches(file string) (bool, error) {
	s, err := a.scopeOf(path.Dir(file))
	return s.matches(file, false), err
}

func (s scope) matches(name string, isDir bool) bool {
	excluded := s.globs.ExcludesInAirflow("/"+name, isDir)
	return s.ignored || excluded || slices.ContainsFunc(s.regexps, func(r *regexp.Regexp) bool { return r.MatchString(name) })
}

var comment = regexp.MustCompile(`[ \t]*#.*|\r`)

func (a *AirflowIgnore) scopeOf(dir string) (s scope, err error) {
	if known, ok := a.scopes[dir]; ok {
		return known, nil
	}
	if dir != "." {
		s, err = a.scopeOf(path.Dir(dir))
		if err != nil || s.matches(dir, true) {
			return scope{ignored: true}, err
		}
	}
	text, err := bundle.ReadIgnoreFile(filepath.Join(a.dir, filepath.FromSlash(dir)), airflowIgnoreFile)
	if err != nil {
		return s, err
	}
	text = comment.ReplaceAllString(text, "")
	if a.regexps {
		s.regexps, err = withRegexps(s.regexps, text)
	} else {
		s.globs = s.globs.With(path.Join("/", dir), text)
	}
	if err != nil {
		return s, fmt.Errorf("%s: for Airflow 2, write a regular expression on each line: %w", path.Join(dir, airflowIgnoreFile), err)
	}
	a.scopes[dir] = s
	return s, nil
}

func withRegexps(all []*regexp.Regexp, text string) ([]*regexp.Regexp, error) {
	all = slices.Clip(all)
	for line := range strings.SplitSeq(text, "\n") {
		if line == "" {
			continue
		}
		r, err := regexp.Compile(line)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}
