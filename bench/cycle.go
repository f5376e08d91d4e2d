// The Go client of bench/languages. It prints the median milliseconds of one acquire and release.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"sort"
	"time"

	dexlock "github.com/OWNER/dex-lock/bindings/go"
)

const warmUpCycles = 50

func main() {
	length, err := time.ParseDuration(os.Args[1] + "s")
	if err != nil {
		log.Fatal(err)
	}
	locks, err := dexlock.NewClient(dexlock.WithHostConfig())
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()

	cycle := func() float64 {
		began := time.Now()
		err := locks.Do(context.Background(), "bench-go", func(context.Context, *dexlock.Lease) error { return nil })
		if err != nil {
			log.Fatal(err)
		}
		return time.Since(began).Seconds() * 1000
	}
	for i := 0; i < warmUpCycles; i++ {
		cycle()
	}
	times := []float64{cycle()}
	for end := time.Now().Add(length); time.Now().Before(end); {
		times = append(times, cycle())
	}
	sort.Float64s(times)
	fmt.Println(times[len(times)/2])
}
