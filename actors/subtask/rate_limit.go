package subtask

// This file limits how many rows a second a source subtask reads, with a token bucket. One token allows one row. Each
// subtask gets an equal share of the job's rate.
//
// Invariant: the bucket holds at most one row plus a tenth of a second's worth of tokens, so a pause is not made up
// for by a large burst. The limiter never sleeps. It tells the subtask when to wake up, so barriers pass in the
// meantime.

// A rateLimiter is the token bucket of one source subtask.
type rateLimiter struct {
	perMicro   float64 // rows a microsecond; 0: no limit
	tokens     float64 // rows that may be read now
	refilledAt int64   // processing time of the last refill
	exhausted  bool    // the last call of available found too few tokens
}

const (
	burstMicros  = 100_000 // the bucket holds the tokens of this much time
	minRunMicros = 5_000   // at a high rate, the source waits for the tokens of this much time
)

func newRateLimiter(perSecond float64, parallelism int) rateLimiter {
	return rateLimiter{perMicro: perSecond / 1e6 / float64(max(1, parallelism)), tokens: 1}
}

// available refills the bucket, and returns how many rows may be read now, at most limit.
func (p *rateLimiter) available(now int64, limit int) int {
	if p.perMicro == 0 {
		return limit
	}
	if p.refilledAt != 0 && now > p.refilledAt {
		p.tokens = min(p.tokens+float64(now-p.refilledAt)*p.perMicro, 1+burstMicros*p.perMicro)
	}
	p.refilledAt = now // also if the clock was set back
	p.exhausted = p.tokens < p.minRun()
	if p.exhausted {
		return 0
	}
	return int(min(float64(limit), p.tokens))
}

// minRun returns the fewest rows that are worth a wakeup.
func (p *rateLimiter) minRun() float64 { return max(1, minRunMicros*p.perMicro) }

// spend takes the tokens for n rows that were read.
func (p *rateLimiter) spend(n int) { p.tokens -= float64(n) }

// nextRefill returns the time at which minRun rows will be available.
func (p *rateLimiter) nextRefill() int64 {
	return p.refilledAt + 1 + int64((p.minRun()-p.tokens)/p.perMicro)
}
