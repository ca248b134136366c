package cost

import "time"

// The list prices of S3 Standard, in dollars for one request.
const (
	writePrice = 5.0 / 1e6
	readPrice  = 0.4 / 1e6
)

const month = 30 * 24 * time.Hour

// Requests is a number of requests, which may be an average.
type Requests struct {
	Writes float64 // PUT, POST and LIST
	Reads  float64 // GET and HEAD
}

// Monthly returns the dollars that it costs to repeat the requests at an interval for 30 days.
func (r Requests) Monthly(every time.Duration) float64 {
	return (r.Writes*writePrice + r.Reads*readPrice) * float64(month) / float64(every)
}

// A Job has what decides a job's requests. It leaves out what lies in stores that charge nothing.
type Job struct {
	Checkpoints     bool
	Inputs, Outputs int  // tables
	Views           int  // how many of the outputs are materialized views
	OtherSinks      bool // it has a sink that is not a view, in whichever system
}

// IdleMinute returns the requests of a minute without input: one for the journal, and the polling of each input.
func (j Job) IdleMinute() Requests {
	return j.sum(Requests{Reads: 1}, Requests{Reads: 2}, Requests{})
}

// Checkpoint returns the requests of a checkpoint in which every table has changed, with their maintenance.
// TestRequestCost in test/faults compares the averages of views with a real cluster.
func (j Job) Checkpoint() Requests {
	engine := Requests{Writes: 3.2, Reads: 0.4}
	if j.OtherSinks {
		engine.Writes++ // the journal records at once that they have committed
	}
	r := j.sum(engine, Requests{Reads: 3.5}, Requests{Writes: 2.2, Reads: 1})
	r.Writes += float64(j.Outputs - j.Views) // only views commit without a version checksum file
	return r
}

func (j Job) sum(engine, input, output Requests) Requests {
	if !j.Checkpoints {
		engine = Requests{}
	}
	inputs, outputs := float64(j.Inputs), float64(j.Outputs)
	return Requests{
		Writes: engine.Writes + inputs*input.Writes + outputs*output.Writes,
		Reads:  engine.Reads + inputs*input.Reads + outputs*output.Reads,
	}
}
