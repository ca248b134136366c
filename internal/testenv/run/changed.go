package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
)

const pathsFile = ".ci/paths"

// A scope is a line of pathsFile: a part, and the prefixes of the paths that concern it.
type scope struct {
	part     string
	prefixes []string
}

func readScopes(tree fs.FS) (scopes []scope, err error) {
	text, err := fs.ReadFile(tree, pathsFile)
	for line := range strings.Lines(strings.ReplaceAll(string(text), "\n ", " ")) {
		if words := strings.Fields(line); len(words) > 0 && words[0][0] != '#' {
			scopes = append(scopes, scope{words[0], words[1:]})
		}
	}
	return scopes, err
}

func (s scope) has(file string) bool {
	return slices.ContainsFunc(s.prefixes, func(prefix string) bool { return strings.HasPrefix(file, prefix) })
}

// printChanged prints the parts that the differences between a commit and the working tree concern.
func printChanged(base string, out io.Writer) error {
	changed, err := exec.Command("git", "diff", "-z", "--name-only", "--no-renames", "--end-of-options", base, "--").Output()
	if err != nil {
		return fmt.Errorf("%q is not a commit: name the one that your change starts from, as in BASE=main", base)
	}
	untracked, err := exec.Command("git", "ls-files", "-z", "--others", "--exclude-standard").Output()
	if err != nil {
		return fmt.Errorf("git cannot list the new files: %w", err)
	}
	parts, err := partsConcerned(os.DirFS("."), strings.Split(string(changed)+string(untracked), "\x00"))
	fmt.Fprintln(out, strings.Join(parts, " "))
	return err
}

// partsConcerned returns the parts that have one of the files in their scope, or a test in one of them. They are in the
// order of pathsFile.
func partsConcerned(tree fs.FS, files []string) (parts []string, err error) {
	named := map[string]bool{}
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := fs.ReadFile(tree, file)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the change deletes it
		} else if err != nil {
			return nil, err
		}
		tests, err := testsIn(file, source)
		if err != nil {
			return nil, err
		}
		for _, t := range tests {
			for _, part := range t.parts {
				named[part] = true
			}
		}
	}
	scopes, err := readScopes(tree)
	for _, s := range scopes {
		if named[s.part] || slices.ContainsFunc(files, s.has) {
			parts = append(parts, s.part)
		}
	}
	return parts, err
}
