package lifecycle

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/connect/wire"
)

// refuseSparkCheckpoint fails if Spark has written a location, and says where its sources stand.
func refuseSparkCheckpoint(ctx context.Context, store deltalake.Store, at string) error {
	metadata, err := store.Get(ctx, sparkMetadata)
	if unlessMissing(err) != nil {
		return err
	}
	foreign := err == nil && string(metadata) != sparkGuard
	begun, err := lastSparkBatch(ctx, store, "offsets/")
	if err != nil {
		return err
	}
	committed, err := lastSparkBatch(ctx, store, "commits/")
	if err != nil || !foreign && begun < 0 && committed < 0 {
		return err
	}
	cure := "choose a new checkpointLocation, or " + wire.UseSpark + "."
	if begun > committed {
		cure += fmt.Sprintf(" Batch %d was begun and not committed, so the sink may have its rows already.", begun)
	}
	if committed < 0 {
		cure += " Spark has committed no batch."
	} else {
		file := fmt.Sprint("offsets/", committed)
		cure += fmt.Sprintf(" State is not carried over. The last committed batch is %d, in %s:", committed, file)
		offsets, err := store.Get(ctx, file)
		if err != nil {
			cure += " " + err.Error()
		}
		lines := strings.Split(strings.TrimSpace(string(offsets)), "\n")
		for i, line := range lines[min(2, len(lines)):] { // after the version and the settings
			cure += fmt.Sprintf("\n  source %d: %s", i+1, describeSparkOffset(line))
		}
	}
	return wire.Unsupported("continuing Spark's checkpoint in "+at, cure)
}

// lastSparkBatch returns the highest number among the files of a folder, or -1.
func lastSparkBatch(ctx context.Context, store deltalake.Store, folder string) (int, error) {
	files, err := list(ctx, store, folder)
	last := -1
	for _, file := range files {
		if n, err := strconv.Atoi(path.Base(file)); err == nil {
			last = max(last, n)
		}
	}
	return last, err
}

func describeSparkOffset(line string) string {
	offset := []byte(line[max(0, strings.IndexByte(line, '{')):]) // a name may precede it
	var topics map[string]map[int]int64
	var known struct {
		ReservoirVersion, LogOffset *int64
		Index                       int64
		IsStartingVersion           bool
	}
	switch {
	case line == "-":
		return "it has read nothing"
	case json.Unmarshal(offset, &topics) == nil:
		return fmt.Sprintf(`.option("startingOffsets", '%s')`, offset)
	case json.Unmarshal(offset, &known) != nil:
	case known.ReservoirVersion != nil && known.Index < 0 && !known.IsStartingVersion:
		return fmt.Sprintf(`.option("startingVersion", %d)`, *known.ReservoirVersion)
	case known.ReservoirVersion != nil:
		return fmt.Sprintf("it is within version %d, so let Spark finish with availableNow first", *known.ReservoirVersion)
	case known.LogOffset != nil:
		return fmt.Sprintf("move the files away that the folder sources lists up to entry %d", *known.LogOffset)
	}
	return line
}
