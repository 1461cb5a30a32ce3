/* Assertions that say where, and what they got. */
#include <stdio.h>
#include <stdlib.h>

#define WANT(got, want) want_equal(__FILE__, __LINE__, #got, (long long)(got), (long long)(want))
#define CHECK(condition) WANT(!!(condition), 1)

static void want_equal(const char *file, int line, const char *what, long long got, long long want)
{
	if (got != want) {
		fprintf(stderr, "%s:%d: %s: got %lld, want %lld\n", file, line, what, got, want);
		abort();
	}
}
