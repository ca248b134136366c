package rig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Check ends the test at an error.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// WriteFile writes a file, creates its folder if necessary, and returns path.
func WriteFile(t testing.TB, path, text string) string {
	t.Helper()
	Check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	Check(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// ReadFile returns the text of a file.
func ReadFile(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	Check(t, err)
	return string(text)
}

// Lines returns the lines of all files that match a pattern, without their line feeds.
func Lines(t testing.TB, pattern string) (lines []string) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	Check(t, err)
	for _, file := range files {
		for line := range strings.Lines(ReadFile(t, file)) {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}
