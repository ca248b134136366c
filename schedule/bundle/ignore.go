package bundle

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/weirstream/weir/internal/charset"
)

// IgnoreFile names what a bundle leaves out, in the syntax of .gitignore.
const IgnoreFile = ".weirignore"

// Rules are patterns in the syntax of .gitignore. The last one that matches decides.
type Rules []rule

type rule struct {
	dir, glob                      string
	negated, anchored, foldersOnly bool
}

var literalBraces = strings.NewReplacer(`\\`, `\\`, `\{`, `\{`, `\}`, `\}`, "{", `\{`, "}", `\}`)

// With returns the rules followed by those of an ignore file in the folder dir, which is an absolute path.
func (rules Rules) With(dir, text string) Rules {
	rules = slices.Clip(rules)
	for line := range strings.Lines(text) {
		glob := strings.TrimRight(line, " \r\n")
		if strings.HasSuffix(glob, `\`) && strings.HasPrefix(line[len(glob):], " ") {
			glob += " "
		}
		if glob == "" || glob[0] == '#' {
			continue
		}
		r := rule{dir: strings.TrimSuffix(filepath.ToSlash(dir), "/") + "/"}
		glob, r.negated = strings.CutPrefix(glob, "!")
		glob, r.foldersOnly = strings.CutSuffix(glob, "/")
		r.anchored = strings.Contains(glob, "/")
		r.glob = literalBraces.Replace(strings.TrimPrefix(glob, "/"))
		rules = append(rules, r)
	}
	return rules
}

// Match reports whether the rules exclude an absolute path, or include it with a pattern that begins with !. The
// caller has already matched the folders above it.
func (rules Rules) Match(at string, isDir bool) (excluded, included bool) {
	return rules.decide(at, isDir, func(glob, name string) bool {
		if strings.HasSuffix(glob, "/**") { // it matches what is in a folder, but not the folder
			glob += "/*"
		}
		return matches(glob, name)
	})
}

// ExcludesInAirflow is Match as Airflow has it: a pattern with a slash also matches everything below what it names, and
// FOLDER/** matches the folder too.
func (rules Rules) ExcludesInAirflow(at string, isDir bool) bool {
	excluded, _ := rules.decide(at, isDir, func(glob, name string) bool {
		glob, isContent := strings.CutSuffix(glob, "/**")
		return matches(glob+"/**/*", name) || (isDir || !isContent) && matches(glob, name)
	})
	return excluded
}

func matches(glob, name string) bool {
	ok, _ := doublestar.Match(glob, name) // an invalid pattern matches nothing, as in git
	return ok
}

func (rules Rules) decide(at string, isDir bool, match func(glob, name string) bool) (excluded, included bool) {
	for _, r := range slices.Backward(rules) {
		name, below := strings.CutPrefix(filepath.ToSlash(at), r.dir)
		if !below || r.foldersOnly && !isDir {
			continue
		}
		if !r.anchored {
			name = path.Base(name)
		}
		if match(r.glob, name) {
			return !r.negated, r.negated
		}
	}
	return false, false
}

// ReadIgnoreFile returns the text of an ignore file, which is empty if there is no such regular file.
func ReadIgnoreFile(dir, name string) (string, error) {
	info, err := os.Stat(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return "", nil
	}
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err == nil {
		text, err = charset.Convert(text, nil) // file names need not be UTF-8
	}
	return string(text), err
}

// ignores are the rules that apply in a folder.
type ignores struct{ git, weir Rules }

func (i ignores) enter(dir string) (ignores, error) {
	git, gitErr := ReadIgnoreFile(dir, ".gitignore")
	weir, weirErr := ReadIgnoreFile(dir, IgnoreFile)
	return ignores{i.git.With(dir, git), i.weir.With(dir, weir)}, errors.Join(gitErr, weirErr)
}

// ignoresAbove returns the rules of the folders between dir and the top of the git work tree that contains it.
func ignoresAbove(dir string) (all ignores, err error) {
	var above []string
	for !exists(dir, ".git") {
		if dir == filepath.Dir(dir) {
			return all, nil
		}
		dir = filepath.Dir(dir)
		above = append(above, dir)
	}
	for _, dir := range slices.Backward(above) {
		if all, err = all.enter(dir); err != nil {
			break
		}
	}
	return all, err
}

func exists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}
