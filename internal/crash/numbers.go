package crash

import (
	"iter"
	"slices"
	"sort"
)

// numbers is a set of message numbers, as sorted intervals that do not touch. Its size depends on the gaps, and not
// on the number of messages.
type numbers []interval

// interval holds the numbers n with from <= n < to.
type interval struct{ from, to uint32 }

// find returns the index of the first interval that ends after n.
func (s numbers) find(n uint32) int {
	return sort.Search(len(s), func(i int) bool { return s[i].to > n })
}

func (s numbers) has(n uint32) bool {
	i := s.find(n)
	return i < len(s) && s[i].from <= n
}

func (s *numbers) add(n uint32) {
	if s.has(n) {
		return
	}
	i, joined := s.find(n), interval{n, n + 1}
	j := i
	if j < len(*s) && (*s)[j].from == n+1 {
		joined.to = (*s)[j].to
		j++
	}
	if i > 0 && (*s)[i-1].to == n {
		i--
		joined.from = (*s)[i].from
	}
	*s = slices.Replace(*s, i, j, joined)
}

// end returns one more than the highest number, or 0 if s is empty.
func (s numbers) end() uint32 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].to
}

// without yields the numbers of s that are not in other, in order, beginning at from.
func (s numbers) without(other numbers, from uint32) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for _, v := range s[s.find(from):] {
			for n := max(v.from, from); n < v.to; n++ {
				if i := other.find(n); i < len(other) && other[i].from <= n {
					n = other[i].to - 1
				} else if !yield(n) {
					return
				}
			}
		}
	}
}
