package localpath

import (
	"os"
	"path/filepath"
	"strings"
)

// Wildcards are the characters that make a path a pattern.
const Wildcards = "*?["

// Absolute returns a path as DuckDB understands it.
func Absolute(path string) string {
	path = strings.TrimPrefix(path, "file://")
	if strings.Contains(path, "://") {
		return path
	}
	if rest, ok := strings.CutPrefix(path, "~"); ok && (rest == "" || rest[0] == '/') {
		if home, err := os.UserHomeDir(); err == nil {
			path = home + rest
		}
	}
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// Below reports whether a path is a folder, or lies within that folder.
func Below(path, folder string) bool {
	return path == folder || strings.HasPrefix(path, strings.TrimSuffix(folder, "/")+"/")
}

// Exists reports whether there is a file or folder at a path.
func Exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// IsFolder reports whether there is a folder at a path.
func IsFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
