// Package push sends messages for products, and says what has become of them. It knows no HTTP:
// package center passes it the requests.
//
// A message to a device is published to its inbox, and carries an ID. The broker reports what
// happens to messages with an ID: see [broker.Tracker]. [Service.Track] writes that into the Store, in
// the order in which it happens, so that a receipt is as durable as the message.
//
// # What is stored
//
// These are values of a [broker.ValueStore], as JSON, under the App of the push:
//
//	r/ID/DEVICE 00 STEP   a fact: stored (a), sent (b), ended (c) or recalled (d)
//	r/SHEET 00 STEP       the usual facts of up to 31 pushes of a batch, not as JSON: see sheet.go
//	m/ID                  an overview, if the push is for more than one device, or scheduled
//	p/ID                  the payload of a push with the mode pull
//	i/KEY                 the answer that was given to an idempotency key, for 24 hours
//	o/ID                  in a cluster, that a shard has done its part of a push: see part.go
//	c/DEVICE 00 KEY       the ID of the latest message with a collapse key
//	g/GROUP 00 DEVICE     a member of a group
//	j/ID                  how far a job has come
//	d/ID, d/ID/PART       its message and its list of devices, until it has ended
//
// A push for later is stored under the App "" as s/TIME/ID: see schedule.go. So is the number of these
// values as n/PERIOD/APP: see tally.go. A broadcast that was withdrawn is there as w/ID/APP.
// The jobs that have not ended are there as q/APP 00 ID: see jobqueue.go.
//
// Messages to topics and broadcasts may reach millions. Of these, only numbers are kept: see
// counts.go.
package push
