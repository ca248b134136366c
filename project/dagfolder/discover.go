package dagfolder

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/schedule/dagfile"
)

// namesDAG matches YAML whose top-level key dag has a name. Configuration files have a mapping there.
var namesDAG = regexp.MustCompile(`(?m)(^|^\x{feff}|^\{ *)["']?dag["']? *: *[^\s#{\[&]`)

// discover classifies the files and reads the DAGs in YAML. It returns the Python files that may define DAGs.
func (folder *Folder) discover(listing *bundle.Listing, airflow2 bool) (candidates []*File, err error) {
	for _, o := range listing.Omitted {
		if o.Reason != bundle.Generated {
			folder.Files = append(folder.Files, &File{Path: o.Name, Status: Ignored, Reason: "not shipped: " + o.Reason})
		}
	}
	ignore := NewAirflowIgnore(listing.Dir, airflow2)
	for _, listed := range listing.Files {
		f, extension := &File{Path: listed.Name, Status: Data}, path.Ext(listed.Name)
		folder.Files = append(folder.Files, f)
		if !slices.Contains([]string{".py", ".yaml", ".yml", ".zip"}, extension) {
			continue
		}
		ignored, err := ignore.Matches(f.Path)
		if err != nil {
			return nil, err
		}
		if ignored {
			f.Status, f.Reason = Ignored, "shipped, but listed in "+airflowIgnoreFile
			continue
		}
		text, err := os.ReadFile(listing.Path(f.Path))
		if err == nil && extension != ".py" {
			text, _ = charset.Decode(f.Path, text) // the encoding matters only if it is a DAG
		}
		switch {
		case err != nil:
			f.Fail(err)
		case extension == ".py":
			f.Status = Helper
			if dagfile.MightDefineDAG(text) {
				candidates = append(candidates, f)
			}
		case extension == ".zip":
			f.Fail(refusePackagedDAGs(text))
		case namesDAG.Match(text):
			f.define(folder.readYAML(listing.Path(f.Path)))
		}
	}
	return candidates, nil
}

func (folder *Folder) readYAML(file string) ([]schedule.DAG, error) {
	d, err := ReadYAML(file)
	if err != nil {
		return nil, errors.New(strings.ReplaceAll(err.Error(), folder.Dir+string(filepath.Separator), ""))
	}
	d.Bundle = folder.Bundle.Hash
	return []schedule.DAG{*d}, nil
}

// refusePackagedDAGs returns an error for a zip archive in which Airflow would look for DAGs.
func refusePackagedDAGs(archive []byte) error {
	r, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	for i := 0; err == nil && i < len(r.File); i++ { // an archive that cannot be read is data
		if f := r.File[i]; path.Ext(f.Name) == ".py" && !strings.Contains(f.Name, "/") && mightDefineDAG(f) {
			return fmt.Errorf("DAGs in zip archives are not supported, and %s may define one: unpack the archive, or list it in %s", f.Name, airflowIgnoreFile)
		}
	}
	return nil
}

func mightDefineDAG(f *zip.File) bool {
	r, err := f.Open()
	if err != nil {
		return false
	}
	defer r.Close()
	text, err := io.ReadAll(io.LimitReader(r, 1<<20))
	return err == nil && dagfile.MightDefineDAG(text)
}
