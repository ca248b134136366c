package external

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake"
)

// sinkLog is the folder in which a stream of Spark's lists the files of each batch N, in the file N. N.compact also has
// those of the earlier batches. A file has the line v1, and then a JSON object for each data file.
const sinkLog = "_spark_metadata/"

// keepCommitted removes the files that a folder's sinkLog lacks, such as those of a failed batch.
func (e *Reader) keepCommitted(ctx context.Context, l *FileList) error {
	first, last, names := 0, -1, map[int]string{}
	for name := range l.Skipped {
		number, compact := strings.CutSuffix(strings.TrimPrefix(name, sinkLog), ".compact")
		if n, err := strconv.Atoi(number); err == nil {
			names[n], last = name, max(last, n)
			if compact {
				first = max(first, n)
			}
		}
	}
	if last < 0 || l.depth > 0 { // As in Spark, a pattern ignores the log.
		return nil
	}
	const cure = "add /* to the path to read all files"
	committed := map[string]bool{} // by name, which is unique, so that the folder may have moved
	for n := first; n <= last; n++ {
		if names[n] == "" {
			return fmt.Errorf("%s/%s%d is missing: %s", l.Root, sinkLog, n, cure)
		}
		data, err := l.Store.Get(ctx, names[n])
		if err != nil {
			return err
		}
		if !readSinkLog(data, committed) {
			return fmt.Errorf("%s/%s is damaged or has an unknown version: %s", l.Root, names[n], cure)
		}
	}
	listed := len(l.Files)
	l.Files = slices.DeleteFunc(l.Files, func(f deltalake.ObjectInfo) bool { return !committed[path.Base(f.Path)] })
	if missing := len(committed) - len(l.Files); missing > 0 {
		return fmt.Errorf("%d files that %s/%s lists are missing: %s", missing, l.Root, sinkLog, cure)
	}
	if listed > len(l.Files) {
		e.warnOnce(fmt.Sprintf("the files that %s/%s does not list are skipped: %s", l.Root, sinkLog, cure))
	}
	return nil
}

// readSinkLog adds the names of the data files that are not empty.
func readSinkLog(data []byte, names map[string]bool) (ok bool) {
	version, entries, _ := bytes.Cut(data, []byte("\n"))
	for line := range bytes.Lines(entries) {
		var entry struct {
			Path, Action string
			Size         int64
		}
		if json.Unmarshal(line, &entry) != nil || entry.Action != "add" {
			return false
		}
		if entry.Size > 0 {
			names[path.Base(entry.Path)] = true
		}
	}
	return string(version) == "v1"
}
