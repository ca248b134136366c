// Package starter has the small project that weir init creates.
//
// Concurrency: Create may be called from any goroutine. Durability: none.
package starter

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

//go:embed all:files
var embedded embed.FS

// placeholder is the line of the project file that gets the name.
const placeholder = "project: starter\n"

var notInName = regexp.MustCompile(`^[^A-Za-z0-9]+|[^A-Za-z0-9_-]+`)

// Create writes the project into a folder, and names it after that. It returns the files, relative to the folder. If one
// of them exists, it writes nothing. An existing README.md or .gitignore is kept instead.
func Create(dir string) (written []string, err error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	name := strings.Trim(notInName.ReplaceAllString(filepath.Base(abs), "_"), "_")
	if name = name[:min(len(name), 64)]; name == "" {
		name = "starter"
	}
	files, err := fs.Sub(embedded, "files")
	if err != nil {
		return nil, err
	}
	err = fs.WalkDir(files, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		switch _, err := os.Lstat(filepath.Join(dir, file)); {
		case errors.Is(err, fs.ErrNotExist):
			written = append(written, file)
		case err != nil:
			return err
		case file != "README.md" && file != ".gitignore":
			return fmt.Errorf("%s already exists, and weir init does not overwrite files: run weir init NEW_FOLDER",
				filepath.Join(dir, file))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, file := range written {
		text, err := fs.ReadFile(files, file)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(filepath.Join(dir, file)), 0o755)
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, file), bytes.Replace(text, []byte(placeholder), []byte("project: "+name+"\n"), 1), 0o644)
		}
		if err != nil {
			return nil, err
		}
	}
	return written, nil
}
