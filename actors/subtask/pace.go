package subtask

// pace is how fast a source may read. What it may read gathers with time, up to a tenth
// of a second's worth, so that a pause is not made up for by a burst.
type pace struct {
	perMicro float64 // rows; 0: no limit
	due      float64 // rows that may be read now
	at       int64   // processing time up to which due is counted
	off      bool    // the last look found too little
}

const (
	paceBurst = 100_000 // what may gather, µs
	paceRun   = 5_000   // rows of a fast rate are read in runs of so long, µs
)

func newPace(perSecond float64, parallelism int) pace {
	return pace{perMicro: perSecond / 1e6 / float64(max(1, parallelism)), due: 1}
}

// rows returns how many of most rows may be read.
func (p *pace) rows(now int64, most int) int {
	if p.perMicro == 0 {
		return most
	}
	if p.at != 0 && now > p.at {
		p.due = min(p.due+float64(now-p.at)*p.perMicro, 1+paceBurst*p.perMicro)
	}
	p.at = now // clocks may be set back
	p.off = p.due < p.run()
	if p.off {
		return 0
	}
	return int(min(float64(most), p.due))
}

// run is how many rows are worth a turn.
func (p *pace) run() float64 { return max(1, paceRun*p.perMicro) }

// took tells that n rows were read.
func (p *pace) took(n int) { p.due -= float64(n) }

// next returns when there is something to read again.
func (p *pace) next() int64 { return p.at + 1 + int64((p.run()-p.due)/p.perMicro) }
