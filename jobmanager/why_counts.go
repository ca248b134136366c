package jobmanager

import "fmt"

// explainCounts says what the counters of an operator's subtasks reveal: calls that it waits for, and
// retractions that it could not apply.
func explainCounts(own []SubtaskInfo) (out []string) {
	var calls, unmatched int64
	for _, s := range own {
		calls += s.Counts["calls_started_total"] - s.Counts["calls_finished_total"]
		unmatched += s.Counts["unmatched_retractions_total"] - s.Counts["early_retractions_total"]
	}
	if calls > 0 {
		out = append(out, fmt.Sprintf("%s has %d calls in flight", own[0].Operator, calls))
	}
	if unmatched > 0 {
		out = append(out, fmt.Sprintf("%s has received %d retractions that match no row, so its result may keep "+
			"deleted rows: remove the state TTL and rebuild the result; in a Go job whose functions are not "+
			"deterministic, declare the rows' key with stream.RetractByKey", own[0].Operator, unmatched))
	}
	return out
}
