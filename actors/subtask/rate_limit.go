package subtask

// rateLimiter is how fast a source may read. What it may read gathers with time, up to a tenth
// of a second's worth, so that a pause is not made up for by a burst.
type rateLimiter struct {
	perMicro   float64 // rows; 0: no limit
	tokens     float64 // rows that may be read now
	refilledAt int64   // processing time up to which due is counted
	exhausted  bool    // the last look found too little
}

const (
	burstMicros  = 100_000 // what may gather, µs
	minRunMicros = 5_000   // rows of a fast rate are read in runs of so long, µs
)

func newRateLimiter(perSecond float64, parallelism int) rateLimiter {
	return rateLimiter{perMicro: perSecond / 1e6 / float64(max(1, parallelism)), tokens: 1}
}

// available returns how many of most rows may be read.
func (p *rateLimiter) available(now int64, limit int) int {
	if p.perMicro == 0 {
		return limit
	}
	if p.refilledAt != 0 && now > p.refilledAt {
		p.tokens = min(p.tokens+float64(now-p.refilledAt)*p.perMicro, 1+burstMicros*p.perMicro)
	}
	p.refilledAt = now // clocks may be set back
	p.exhausted = p.tokens < p.minRun()
	if p.exhausted {
		return 0
	}
	return int(min(float64(limit), p.tokens))
}

// minRun is how many rows are worth a turn.
func (p *rateLimiter) minRun() float64 { return max(1, minRunMicros*p.perMicro) }

// spend tells that n rows were read.
func (p *rateLimiter) spend(n int) { p.tokens -= float64(n) }

// nextRefill returns when there is something to read again.
func (p *rateLimiter) nextRefill() int64 {
	return p.refilledAt + 1 + int64((p.minRun()-p.tokens)/p.perMicro)
}
