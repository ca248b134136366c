package flowjob_test

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/flow/from"
	"github.com/weirstream/weir/internal/calendar"
)

func TestSameCopiesAsNiFi(t *testing.T) {
	text, err := os.ReadFile("../from/recordings/nifi-graph.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		var r recording
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatal(err)
		}
		t.Run(r.Name, r.replay)
	}
}

// Each line has a random expression, and the 1st and the 100th time after the start of 2026 that Quartz found for it.
func TestSameTimesAsQuartz(t *testing.T) {
	text, err := os.ReadFile("../from/recordings/quartz-2.3.2.txt")
	if err != nil {
		t.Fatal(err)
	}
	option := regexp.MustCompile(`cron: "(.*)"`)
	for line := range strings.Lines(string(text)) {
		expression, want, _ := strings.Cut(strings.TrimSpace(line), " | ")
		made, err := from.NiFi("a.json", []byte(`{"flowContents":{`+cronTimer("1.28.1", expression)+`}}`))
		if err != nil {
			t.Fatal(err)
		}
		rule, err := calendar.Parse(string(option.FindSubmatch(made.Flows[0].Text)[1]), nil)
		if err != nil {
			t.Fatal(err)
		}
		first := rule.Next(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
		last := first
		for range 99 {
			last = rule.Next(last)
		}
		if got := first.Format(time.RFC3339) + " " + last.Format(time.RFC3339); got != want {
			t.Errorf("%s: got %s, Quartz %s", expression, got, want)
		}
	}
}
