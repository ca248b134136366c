package taskmanager

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// An attempt is probed at second 0, and something happens at second 63. want has the seconds of its reports until 73.
func TestReportPace(t *testing.T) {
	for _, tt := range []struct {
		name     string
		event    decide.Event
		messages int64
		figures  control.OperatorReport
		want     string
	}{
		{"nothing", decide.Repeat{}, 0, control.OperatorReport{}, "[1 2 62]"},
		{"another probe", decide.Probed{}, 1, control.OperatorReport{Busy: 0.001}, "[1 2 62]"},
		{"a row", decide.Repeat{}, 1, control.OperatorReport{In: 1}, "[1 2 62 63 64]"},
		{"an outage", decide.Repeat{}, 0, control.OperatorReport{Outside: "the broker"}, "[1 2 62 72 73]"},
		{"a backlog", decide.Repeat{}, 1, control.OperatorReport{Lag: 1},
			"[1 2 62 63 64 65 66 67 68 69 70 71 72 73]"},
		{"a new leader", decide.Message{Message: control.Start{}}, 0, control.OperatorReport{},
			"[1 2 62 63 64 65 66 67 68 69 70 71 72 73]"},
	} {
		var p reportPace
		var figures control.OperatorReport
		var sent []int
		messages, promised := int64(0), reportEvery
		p.observe(decide.Message{Message: control.Probe{}})
		for second := 1; second <= 73; second++ {
			if second == 63 {
				p.observe(tt.event)
				figures, messages = tt.figures, tt.messages
			}
			now := time.Duration(second) * time.Second
			r := control.Report{At: time.Unix(int64(second), 0), Operators: []control.OperatorReport{figures}}
			if p.shouldCollect(now, messages) && p.shouldSend(now, &r) {
				sent, promised = append(sent, second), now+max(r.Next, reportEvery)
			} else if now >= promised {
				t.Errorf("%s: the report that was promised for %v is missing", tt.name, promised)
			}
		}
		if got := fmt.Sprint(sent); got != tt.want {
			t.Errorf("%s: reports at %s, want %s", tt.name, got, tt.want)
		}
	}
}
