package disk

import (
	"slices"
	"time"
)

// This file decides from the results of probes whether a node is sick. It does no I/O.
//
// A node gets sick fast and recovers slowly, because each change moves jobs. A job may itself be what fills the disk,
// which then has room as soon as the job has left. So the wait for a recovery doubles with each relapse.

const (
	hangsAfter  = 10 * time.Second
	firstWait   = 10 * time.Second // for which probes must succeed before a node is healthy again
	longestWait = 10 * time.Minute
	forgetAfter = time.Hour // without a fault, after which a new one is no relapse
	enoughBytes = 256 << 20 // a recovery needs this much room on each disk, or a twentieth of a smaller disk
)

// A verdict is the health of a node over time. Its times are monotonic.
type verdict struct {
	sick    string        // the cause; "": healthy
	trusted bool          // the last probe has succeeded
	wait    time.Duration // before the recovery; 0: it has never been sick
	lastBad time.Duration // when something last spoke against a recovery
}

func (v *verdict) onProbe(now time.Duration, disks []Space, err error) {
	isTight := func(s Space) bool { return s.Free < min(enoughBytes, s.Size/20) }
	switch {
	case err != nil && v.trusted && v.sick == "": // one failure may be a passing lack of file descriptors
	case err != nil:
		v.fail(now, err.Error())
	case v.sick == "":
	case slices.ContainsFunc(disks, isTight):
		v.lastBad = now
	case now-v.lastBad >= v.wait:
		v.sick = ""
	}
	v.trusted = err == nil
}

func (v *verdict) fail(now time.Duration, cause string) {
	if v.sick == "" {
		if now-v.lastBad > forgetAfter {
			v.wait = 0
		}
		v.wait = min(max(firstWait, 2*v.wait), longestWait)
	}
	v.sick, v.lastBad = cause, now
}
