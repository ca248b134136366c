package jobmanager

import "fmt"

// This file has the sentences of `weir why` that come from an operator's counters, summed over its subtasks.

// explainCounts reports the asynchronous calls that are in flight, and the retractions that matched no row. A
// retraction whose row arrived later (an early one) is not counted.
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
