package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// runningFile is in the project's DataFolder, wherever weir dev keeps its data.
const runningFile = "dev.json"

// Running says where the last weir dev of a project has its servers and its tables. An address is empty if that server
// is off.
type Running struct {
	REST      string `json:"rest"`
	Kafka     string `json:"kafka"`
	SQL       string `json:"sql"`
	Metastore string `json:"metastore"`
	Lake      string `json:"lake"`
}

// Running returns what weir dev has noted. If it has never run, only Lake is set.
func (c *Config) Running() (Running, error) {
	r := Running{Lake: c.Path(filepath.Join(DataFolder, "lake"))}
	path := c.Path(filepath.Join(DataFolder, runningFile))
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return r, fmt.Errorf("%s cannot be read: %w; weir dev writes it again", path, err)
	}
	return r, nil
}

// SetRunning notes where weir dev is, for the commands that are run in the project.
func (c *Config) SetRunning(r Running) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	path := c.Path(filepath.Join(DataFolder, runningFile))
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
