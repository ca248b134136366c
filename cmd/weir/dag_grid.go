package main

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/weirstream/weir/schedule/book"
)

// gridRun is a run as a grid of many shows it.
type gridRun struct {
	ID    string     `json:"run"`
	Phase book.Phase `json:"phase"`
	Tasks []gridTask `json:"tasks"`
}

type gridTask struct {
	Name  string     `json:"task"`
	Phase book.Phase `json:"phase"`
}

// mostGrid is how many runs of each DAG a grid may have.
const mostGrid = 100

// mostGrids is how many runs the grids of all DAGs may have together. Beyond it, they show no archived runs.
const mostGrids = 20_000

// gridRuns returns how many runs of each DAG a request wants in a grid; 0: it wants none.
func gridRuns(r *http.Request) (int, error) {
	text := r.URL.Query().Get("grid")
	if text == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > mostGrid {
		return 0, fmt.Errorf("?grid=%s is no number of runs from 1 to %d", text, mostGrid)
	}
	return n, nil
}

func viewGrid(s *book.State, r *book.Run) gridRun {
	v := gridRun{ID: r.ID, Phase: r.Phase}
	for _, t := range s.Definitions[r.Definition].Tasks {
		v.Tasks = append(v.Tasks, gridTask{t.Name, r.Tasks[t.Name].Phase})
	}
	return v
}
