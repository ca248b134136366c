package source

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/from"
	"github.com/weirstream/weir/internal/charset"
)

// ofAgent is a line that each configuration of a Flume agent has.
var ofAgent = regexp.MustCompile(`(?m)^[ \t]*[^#!\s.=:]+\.sources[ \t]*[=:]`)

// IsFlume tells whether a file is the configuration of a Flume agent, by its name or by what it has.
func IsFlume(path string) bool {
	ext := strings.ToLower(filepath.Ext(path))
	if ext == ".conf" || ext == ".properties" {
		return true
	}
	text, err := os.ReadFile(path)
	return err == nil && ofAgent.Match(text)
}

// ImportFlows makes flows of the file of another program. All are read: what is made passes weir check.
func ImportFlows(path, agent string) (*from.Result, error) {
	text, err := os.ReadFile(path)
	if err == nil {
		text, err = charset.Convert(text, nil) // not Decode: the file may be compressed
	}
	if err != nil {
		return nil, err
	}
	var made *from.Result
	if IsFlume(path) {
		made, err = from.Flume(path, text, agent)
	} else {
		made, err = from.NiFi(path, text)
	}
	if err != nil {
		return nil, err
	}
	for _, f := range made.Flows {
		if _, err := flow.Parse(path+", as the flow "+f.Name, f.Text); err != nil {
			return nil, fmt.Errorf("%w\n%s", err, f.Text)
		}
	}
	return made, nil
}

// WriteFlows writes a file of each flow to a folder, or all to w.
func WriteFlows(w io.Writer, flows []from.Flow, dir string) error {
	for i, f := range flows {
		if dir == "" {
			if i > 0 {
				fmt.Fprintln(w, "---")
			}
			if _, err := w.Write(f.Text); err != nil {
				return err
			}
			continue
		}
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		path := filepath.Join(dir, f.Name+".yaml")
		if err := os.WriteFile(path, f.Text, 0o644); err != nil {
			return err
		}
		if w != nil {
			fmt.Fprintln(w, path)
		}
	}
	return nil
}
