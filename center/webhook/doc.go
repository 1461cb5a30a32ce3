// Package webhook posts what devices publish to the web services of products.
//
// A [Rule] is a client of the broker: its Session subscribes to the rule's topics, and its mailbox is
// the queue of messages that the product has yet to take. So they survive a crash, come in order, and a
// product that is slow or away costs a bounded mailbox. A sender reads the mailbox in pages, posts each,
// and acknowledges what the product has taken. It never has more than one request under way.
//
// What the product answers decides how it goes on:
//
//	2xx                            taken
//	400, 409, 413, 415, 422        it refuses the messages, and would again
//	500 and the like, no answer    a failure, which one of the messages may cause each time
//	all others, no connection      nothing is wrong with the messages: they wait
//
// To find the message that is refused, the sender halves the request until only one is left. That one
// goes to the dead letters, which an operator can look at and post again, and the others go on.
//
// A message keeps its number when it is posted again. For that, a shard of a cluster posts only what it has stored,
// and must take each message only once: see [Service.Posts].
//
// Messages with QoS 0 are in no mailbox. They wait in RAM for the next request, and are posted once.
package webhook
