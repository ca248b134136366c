package node

import (
	"math"
	"os"
	"runtime"
	"strconv"
	"strings"
)

// This file measures the CPU load of a machine. Task managers gossip it, and the job manager reads it from there.

// machineLoad returns the load average of the last minute per processor, rounded to a multiple of 0.25. It returns 0 if
// the system has no /proc/loadavg.
func machineLoad() float64 {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return 0
	}
	first, _, _ := strings.Cut(string(b), " ")
	load, err := strconv.ParseFloat(first, 64)
	if err != nil {
		return 0
	}
	return math.Round(4*load/float64(runtime.NumCPU())) / 4
}

// loads returns the loads that task managers have gossiped, by address.
func (c *Cluster) loads() map[string]float64 {
	if c.gossip == nil {
		return nil
	}
	return c.gossip.Loads()
}
