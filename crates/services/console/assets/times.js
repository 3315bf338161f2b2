
// The server writes times in UTC. This shows them in the browser's zone, unless the person has chosen UTC.
{
  const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
  const ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone
  /** A day, and perhaps a time, without a zone. */
  const BARE = /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d)(:\d\d(?::\d\d(?:\.\d+)?)?)?)?$/
  const isUtc = () => ZONE == "UTC" || localStorage.getItem("zone") == "UTC"
  const padded = (number, digits = 2) => String(number).padStart(digits, "0")
  /** Returns the minutes by which the chosen zone is ahead of UTC at a time. */
  const ahead = date => isUtc() ? 0 : -Math.round(date.getTimezoneOffset())

  /** Writes an element's time as the server does, with the name of the month quieter than the digits. */
  function write(element) {
    const ms = Number(element.dataset.ms), date = new Date(ms + ahead(new Date(ms)) * 60000)
    // A record can have a timestamp beyond the years of Date.
    if (isNaN(date)) return
    const parts = {
      "%-d": date.getUTCDate(), "%Y": date.getUTCFullYear(), "%H": padded(date.getUTCHours()), "%M": padded(date.getUTCMinutes()),
      "%S": padded(date.getUTCSeconds()), "%.3f": "." + padded(date.getUTCMilliseconds(), 3),
    }
    const [before, after] = element.dataset.format.replace(/%(-d|[YHMS]|\.3f)/g, part => parts[part]).split("%b ")
    const month = Object.assign(document.createElement("i"), { textContent: MONTHS[date.getUTCMonth()] + " " })
    element.replaceChildren(before, ...after ? [month, after] : [])
  }

  const writeAll = within => within.querySelectorAll("[data-ms]").forEach(write)

  function showZone() {
    writeAll(document)
    const label = document.getElementById("zone"), button = document.getElementById("switch-zone")
    if (!label || ZONE == "UTC") return
    label.textContent = isUtc() ? "UTC" : ZONE
    button.textContent = isUtc() ? "Use local time" : "Use UTC"
    button.hidden = false
  }

  /** Returns a time that was copied from a page as one that is typed. Without a year, it is the latest one up to tomorrow. */
  function typed(text) {
    const [, day, month, year, clock] = text.trim().match(/^(\d\d?) ([A-Z][a-z]{2}) (?:(\d{4}) )?(\d\d:\d\d:[\d.]+)$/) ?? []
    if (!MONTHS.includes(month)) return text
    const inYear = year => `${year}-${padded(MONTHS.indexOf(month) + 1)}-${padded(day)} ${clock}`
    const tomorrow = new Date(Date.now() + 86400000), latest = tomorrow.getFullYear()
    return inYear(year ?? (new Date(inYear(latest).replace(" ", "T")) > tomorrow ? latest - 1 : latest))
  }

  /** Returns a typed time with the offset that the chosen zone has then, so that the URL means the same to everybody. */
  function zoned(text) {
    const [, day, hour = "00", rest = ":00"] = text.trim().match(BARE) ?? []
    const minutes = ahead(new Date(`${day}T${hour}${rest}`))
    if (!day || isNaN(minutes) || ZONE == "UTC") return text
    const offset = `${minutes < 0 ? "-" : "+"}${padded(Math.floor(Math.abs(minutes) / 60))}:${padded(Math.abs(minutes) % 60)}`
    return `${day} ${hour}${rest}${minutes ? offset : "Z"}`
  }

  // The fields named `at` take a time. In a URL, one without a zone is in UTC, so the field says that.
  const FIELD = "input[name=at]:not([type=hidden])"
  for (const field of ZONE == "UTC" ? [] : document.querySelectorAll(FIELD)) {
    const [, day, hour = "00", rest = ":00"] = field.defaultValue.trim().match(BARE) ?? []
    if (day) field.defaultValue = `${day} ${hour}${rest}Z`
  }
  addEventListener("formdata", ({ target, formData }) => {
    const field = target.querySelector(FIELD)
    if (field) formData.set("at", zoned(typed(field.value)))
  }, true)

  addEventListener("click", ({ target }) => {
    if (target.id != "switch-zone") return
    localStorage.setItem("zone", isUtc() ? "" : "UTC")
    showZone()
  })
  addEventListener("storage", showZone)
  addEventListener("pageshow", showZone)
  addEventListener("ottla:markup", ({ detail }) => writeAll(detail))
  showZone()
}
