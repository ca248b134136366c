package failpoint

import (
	"encoding/json"
	"fmt"
	"os"
)

// Record appends a line of JSON to the history, if a test keeps one. It outlives the process, not the machine.
func Record(event any) {
	if h := current().history; h != nil {
		if err := json.NewEncoder(h).Encode(event); err != nil {
			panic(fmt.Sprintf("failpoint: %s: %v", EnvHistory, err)) // a history with a hole proves nothing
		}
	}
}

func (s *armed) openHistory() (err error) {
	if path := os.Getenv(EnvHistory); path != "" {
		s.history, err = os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	}
	return err
}
