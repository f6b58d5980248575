// An endpoint is a listener that serves its own clients on one loop, as the UDP listeners do.
//
// Thread: whichever runs the event loop; see net/turn.h. Owner: the front-end.
#pragma once

namespace quorate::broker {

class Endpoint {
  public:
    virtual ~Endpoint() = default;

    // Runs at the end of each loop iteration, before commands leave. It may call the front-end.
    virtual void work() = 0;
    // Runs last in each loop iteration. It must not call the front-end.
    virtual void flush() = 0;
    // Is called after the front-end's options have changed.
    virtual void reconfigure() = 0;
    // Stops accepting clients. Existing clients stay connected.
    virtual void stop_listening() = 0;
    // Is called when the loop ends. It must call on_transport_closed() for every client.
    virtual void close_all() = 0;
};

}  // namespace quorate::broker
