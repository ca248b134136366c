package dbt

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/syntax"
)

// ManifestFile is where dbt writes its manifest, below its project's folder.
const ManifestFile = "target/manifest.json"

// Generated are the folders that dbt writes in its project's folder.
var Generated = []string{"target", "logs", "dbt_packages"}

// A Manifest has the part of dbt's manifest that Weir uses.
type Manifest struct {
	Metadata struct {
		Adapter string `json:"adapter_type"`
		Project string `json:"project_name"`
	} `json:"metadata"`
	Nodes   map[string]*Node `json:"nodes"`
	Sources map[string]*Node `json:"sources"`
}

// A Node is a model, a seed, a snapshot, a test or a source.
type Node struct {
	Kind       string `json:"resource_type"`
	Name       string `json:"name"`
	Package    string `json:"package_name"`
	File       string `json:"original_file_path"` // relative to the dbt project, once it is parsed
	Schema     string `json:"schema"`
	Alias      string `json:"alias,omitempty"`
	Identifier string `json:"identifier,omitempty"` // of a source
	Relation   string `json:"relation_name"`        // as ref and source write it
	Language   string `json:"language,omitempty"`
	Code       string `json:"compiled_code,omitempty"`
	Config     struct {
		Materialized string         `json:"materialized"`
		Header       string         `json:"sql_header,omitempty"`
		PartitionBy  any            `json:"partition_by,omitempty"` // a name or a list
		ClusterBy    any            `json:"cluster_by,omitempty"`
		Properties   map[string]any `json:"tblproperties,omitempty"`
		Meta         struct {
			Dialect any `json:"dialect,omitempty"`
		} `json:"meta"`
	} `json:"config"`
	DependsOn struct {
		Nodes []string `json:"nodes"`
	} `json:"depends_on"`
}

// Table returns the name of the node's table or view in the lake.
func (n *Node) Table() syntax.Name {
	return syntax.NewName(n.Schema, cmp.Or(n.Alias, n.Identifier, n.Name))
}

// IsStream reports whether Weir keeps the model up.
func (n *Node) IsStream() bool { return n.Config.Materialized == "materialized_view" }

// Compile returns the text of the manifest of the dbt project in a folder. changed is when its newest file was saved.
//
// It lets dbt compile the project each time, because the result also depends on variables and the profile. Only on a
// machine without dbt does it take the manifest of an earlier run.
func Compile(ctx context.Context, dir string, changed time.Time) ([]byte, error) {
	if _, err := exec.LookPath("dbt"); err != nil {
		info, err := os.Stat(filepath.Join(dir, ManifestFile))
		if err != nil || info.ModTime().Before(changed) {
			return nil, fmt.Errorf("dbt is not in PATH, and %s is missing or older than the models: install dbt, "+
				"or run dbt compile in %s", ManifestFile, dir)
		}
		return readManifest(filepath.Join(dir, ManifestFile))
	}
	// A folder of its own leaves the results of the user's runs alone. Without the cache, dbt needs a server only if
	// a model asks what exists, as an incremental one does.
	const target = "target/weir"
	cmd := exec.CommandContext(ctx, "dbt", "compile", "--quiet", "--no-use-colors", "--no-populate-cache",
		"--no-send-anonymous-usage-stats", "--target-path", target)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("dbt compile has failed (%w): %s", err, bytes.TrimSpace(out))
	}
	return readManifest(filepath.Join(dir, target, "manifest.json"))
}

// manifestSchema is the version of the manifest that dbt 1.11 and 1.12 write.
const manifestSchema = "https://schemas.getdbt.com/dbt/manifest/v12.json"

// readManifest returns a file that dbt has written. In another version, a field that has moved would read as empty.
func readManifest(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var m struct {
		Metadata struct {
			Schema string `json:"dbt_schema_version"`
		} `json:"metadata"`
	}
	// Parse reports a file that is no JSON.
	if json.Unmarshal(text, &m) == nil && m.Metadata.Schema != manifestSchema {
		return nil, fmt.Errorf("dbt's manifest has the version %q, and Weir reads only %s: compile the project with "+
			"dbt 1.11 or 1.12, or use a newer Weir", m.Metadata.Schema, manifestSchema)
	}
	return text, nil
}

// Parse reads a manifest in which all nodes are compiled.
func Parse(text []byte) (*Manifest, error) {
	m := new(Manifest)
	if err := json.Unmarshal(text, m); err != nil || m.Nodes == nil {
		return nil, fmt.Errorf("%s is not a manifest of dbt: run dbt compile: %w", ManifestFile,
			cmp.Or(err, errors.New("it has no nodes")))
	}
	maps.DeleteFunc(m.Nodes, func(_ string, n *Node) bool { // hooks and analyses build nothing
		return !slices.Contains([]string{"model", "seed", "snapshot", "test"}, n.Kind)
	})
	for _, n := range m.Nodes {
		if n.Package != m.Metadata.Project {
			n.File, n.Package = "dbt_packages/"+n.Package+"/"+n.File, m.Metadata.Project
		}
		if n.Code == "" && n.Kind != "seed" && n.Config.Materialized != "ephemeral" {
			return nil, fmt.Errorf("the %s %s is not compiled in %s: run dbt compile without --select",
				n.Kind, n.Name, ManifestFile)
		}
	}
	return m, nil
}
