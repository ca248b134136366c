package main

import (
	"io/fs"
	"slices"
	"strings"
)

// pathsFile says which parts concern the files that are not in a Go package.
const pathsFile = ".ci/paths"

// A scope is a line of pathsFile: a part, and the prefixes of the paths that concern it.
type scope struct {
	part     string
	prefixes []string
}

func readScopes(tree fs.FS) (scopes []scope, err error) {
	text, err := fs.ReadFile(tree, pathsFile)
	for line := range strings.Lines(strings.ReplaceAll(string(text), "\n ", " ")) {
		words := strings.Fields(line)
		if len(words) > 0 && words[0][0] != '#' {
			scopes = append(scopes, scope{words[0], words[1:]})
		}
	}
	return scopes, err
}

func (s scope) has(file string) bool {
	return slices.ContainsFunc(s.prefixes, func(prefix string) bool { return strings.HasPrefix(file, prefix) })
}
