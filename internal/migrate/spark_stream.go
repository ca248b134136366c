package migrate

import "strings"

// The query of the source rate in the script of a PySpark stream. In 0.4.0, its rows had the time of their batch.
const (
	rateByBatch = "SELECT current_timestamp() AS `timestamp`, value FROM records"
	rateByRow   = "SELECT timestamp_micros(unix_micros(proctime())) AS `timestamp`, value FROM records"
)

// StreamScript returns the script of a PySpark stream so that it can go on with the state of a stored script.
func StreamScript(script, stored string) string {
	if !strings.Contains(stored, rateByBatch) {
		return script
	}
	return strings.ReplaceAll(script, rateByRow, rateByBatch)
}
