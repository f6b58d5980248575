// A listener that serves its clients itself on one loop, as those of UDP do.
//
// Thread: that which holds the loop's turn. Owner: the front-end.
#pragma once

namespace quorate::broker {

class Endpoint {
  public:
    virtual ~Endpoint() = default;

    // At the end of each turn, before commands leave. It may call the front-end.
    virtual void work() = 0;
    // Last in each turn. It must not call the front-end.
    virtual void flush() = 0;
    // The front-end's options have changed.
    virtual void reconfigure() = 0;
    // Takes no new clients; those that it has stay.
    virtual void stop_listening() = 0;
    // The loop ends: every client's on_transport_closed() is called before it returns.
    virtual void close_all() = 0;
};

}  // namespace quorate::broker
