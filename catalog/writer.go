package catalog

import (
	"encoding/json"
	"regexp"

	"github.com/weirstream/weir/deltalake"
)

// once has the DAG and the task of what schedules let SQL do once: DAG/RUN/TASK[.ITEM]/0.AGAIN/STATEMENT.
var once = regexp.MustCompile(`^([^/]+)/[^/]+/([^/]+?)(?:\.\d+)?/\d+\.\d+/`)

// Writer names the job or the task that made a version of a table, or else the program.
func Writer(h *deltalake.HistoryEntry) string {
	var note struct {
		Pipeline string `json:"pipeline"`
	}
	if h.Info.EngineInfo == "weir" && json.Unmarshal([]byte(h.Info.UserMetadata), &note) == nil && note.Pipeline != "" {
		return note.Pipeline
	}
	if job := h.Info.OperationParameters["queryId"]; job != "" && h.Info.EngineInfo == "weir" {
		return job
	}
	if m := once.FindStringSubmatch(h.App); m != nil && h.Info.EngineInfo == "weir-sql" {
		return m[1] + "/" + m[2]
	}
	return h.Info.EngineInfo
}
