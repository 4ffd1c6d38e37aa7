export function follow(url, onResult, onStatus) {
  let events
  let timer
  const stop = () => {
    clearTimeout(timer)
    events.close()
  }
  const retry = () => {
    stop()
    timer = setTimeout(open, 1000 + 2000 * Math.random())
    onStatus('stale')
  }
  const expectHeartbeat = () => {
    clearTimeout(timer)
    timer = setTimeout(retry, 15_000)
  }
  const open = () => {
    events = new EventSource(url)
    events.onerror = retry
    events.onmessage = ({ data }) => {
      expectHeartbeat()
      onResult(JSON.parse(data))
    }
    events.addEventListener('status', ({ data }) => {
      expectHeartbeat()
      onStatus(data)
    })
    expectHeartbeat()
  }
  open()
  return stop
}
