package stream_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
)

// A score is what a player has. A negative one says that the player has left.
type score struct{ Player, Points int }

func (s score) player() int { return s.Player }

func mostPoints(a, b score) int { return cmp.Compare(b.Points, a.Points) }

type standing struct {
	Rank int
	score
}

func standingOf(p stream.Place[int], s score) standing { return standing{p.Rank, s} }

func leagueJob(best stream.Ranking[score], changes bool) func(*stream.Graph) {
	return func(g *stream.Graph) {
		scores := stream.KeyBy(rowsOf[score](g, "scores"), func(score) int { return 0 })
		if changes {
			stream.Discard(stream.TopChanges(scores, "league", best, standingOf), "out")
		} else {
			stream.Discard(stream.Top(scores, "league", best, standingOf), "out")
		}
	}
}

func samePlayer(a, b score) bool { return a.Player == b.Player }

// giveBundle gives a league several scores at once.
func giveBundle(r *resumed, scores []score) {
	in := r.runner.NewBatch(0, len(scores))
	for _, s := range scores {
		*(*score)(in.Extend(1)) = s
	}
	for done := 0; done < len(scores); {
		n, err := r.runner.Step(0, in, done)
		r.must(err)
		done += n
	}
}

// Rankings of many rows with many ties equal a stable sort while they grow and shrink, also after restores.
func TestLargeRankingsAreSorted(t *testing.T) {
	for seed := range testenv.Seeds(12) {
		rng := rand.New(rand.NewPCG(seed, 5))
		n, changes, replaces := []int{3, 400}[seed/6], seed%2 == 0, seed%3 > 0
		best := stream.Best(n, mostPoints)
		if left := func(s score) bool { return s.Points < 0 }; seed%3 == 1 {
			best = best.Replace(samePlayer).Gone(left)
		} else if replaces {
			best = stream.ReplaceBy(best, score.player).Gone(left)
		}
		r := resume(t, leagueJob(best, changes), "league", stored{})
		var all []score
		got := map[int]score{}
		for round := range 60 {
			bundle := make([]score, []int{1, 2, 90}[round%3])
			for i := range bundle {
				bundle[i] = score{rng.IntN(900), rng.IntN(20)}
				if replaces && round > 30 && len(all) > 0 && rng.IntN(4) > 0 {
					bundle[i] = score{all[rng.IntN(len(all))].Player, -1}
				}
				all = slices.DeleteFunc(all, func(s score) bool { return replaces && samePlayer(s, bundle[i]) })
				if bundle[i].Points >= 0 {
					all = append(all, bundle[i])
				}
			}
			giveBundle(r, bundle)
			var told []stream.Change[standing]
			if changes {
				for _, c := range taken[stream.Change[standing]](r) {
					told = append(told, c.Row)
				}
			} else {
				told = taken[standing](r)
			}
			for _, c := range told {
				if was, had := got[c.Row.Rank]; changes && (had != c.Gone() || had && was != c.Row.score) {
					t.Fatalf("seed %d: %+v follows %+v", seed, c, was)
				}
				if got[c.Row.Rank] = c.Row.score; c.Gone() {
					delete(got, c.Row.Rank)
				}
			}
			slices.SortStableFunc(all, mostPoints)
			want := map[int]score{}
			for i, s := range all[:min(n, len(all))] {
				want[i+1] = s
			}
			if !maps.Equal(got, want) {
				t.Fatalf("seed %d, round %d:\n got %v\nwant %v", seed, round, got, want)
			}
			if round%20 == 19 {
				r = resume(t, leagueJob(best, changes), "league", r.checkpoint())
			}
		}
	}
}

// The stored state has the players 0 to 299 in one list, each with as many points as their number.
func TestTopResumesFromOneList(t *testing.T) {
	r := resume(t, leagueJob(stream.ReplaceBy(stream.Best(2, mostPoints), score.player), false), "league", released(t, "top"))
	give(r, 0, score{299, 0}, score{3, 298}, score{298, 1})
	want := "[{update_postimage {1 {298 298}}} {update_postimage {2 {297 297}}} {update_postimage {2 {3 298}}} " +
		"{update_postimage {1 {3 298}}} {update_postimage {2 {297 297}}}]"
	if got := fmt.Sprint(taken[standing](r)); got != want {
		t.Errorf("got %s", got)
	}
}

// Each row changes the points of one of n players and moves it by a few ranks.
func BenchmarkTop(b *testing.B) {
	for _, n := range []int{10, 1000, 100_000} {
		for _, name := range []string{"Top/Replace", "Top/ReplaceBy", "TopChanges/Replace", "TopChanges/ReplaceBy"} {
			best := stream.Best(n, mostPoints).Replace(samePlayer)
			b.Run(fmt.Sprint(name, "/n=", n), func(b *testing.B) {
				indexed, changes := name[len(name)-1] == 'y', name[3] == 'C'
				r := resume(b, leagueJob(stream.ReplaceBy(best, score.player), changes), "league", stored{})
				for player := n - 1; player >= 0; player-- {
					giveBundle(r, []score{{player, player}})
					r.out = nil
				}
				if !indexed {
					r = resume(b, leagueJob(best, changes), "league", r.checkpoint())
				}
				rng := rand.New(rand.NewPCG(1, 1))
				for b.Loop() {
					player := rng.IntN(n)
					giveBundle(r, []score{{player, player + rng.IntN(4)}})
					r.out = nil
				}
			})
		}
	}
}
