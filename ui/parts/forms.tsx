/** Dialogs, fields and buttons that change something. In read-only mode, such buttons are not shown. */
import type { ComponentChildren } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { useAction } from '../data/hooks.ts'
import { session } from '../data/session.ts'
import { Store, useStore } from '../data/store.ts'
import { visible } from './format.ts'
import { Icon, type IconName } from './icon.tsx'
import { Notice } from './layout.tsx'

/** The fields of a form by their `name`. A checkbox that is not checked is empty. */
export type Values = (name: string) => string

export interface DialogProps {
  title: string
  /** The text of the button that submits. Without it, the dialog only shows something. */
  submit?: string
  /** The dialog closes when this resolves, unless it resolves to `false`. It shows an error, and stays. */
  onSubmit?(values: Values): unknown
  /** A name that the user must type, because the action cannot be undone. */
  confirm?: string
  isWide?: boolean
  children?: ComponentChildren
}

/** A modal dialog with a form. It is open as long as it is rendered. */
export function Dialog(props: DialogProps & { onClose(): void }) {
  const { title, submit, onSubmit, confirm, isWide, children, onClose } = props
  const dialog = useRef<HTMLDialogElement>(null)
  const heading = useId()
  const { isBusy, error, run } = useAction()
  const [typed, setTyped] = useState('')
  const close = () => dialog.current?.close()
  useLayoutEffect(() => dialog.current!.showModal(), [])
  const isConfirmed = confirm === undefined || typed === confirm || typed === visible(confirm)
  const send = (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault()
    event.stopPropagation()
    const form = new FormData(event.currentTarget)
    if (isBusy || !isConfirmed) return
    void run(async () => (await onSubmit?.(name => String(form.get(name) ?? ''))) === false || close())
  }
  return (
    <dialog ref={dialog} class={isWide ? 'wide' : undefined} aria-labelledby={heading} onClose={onClose}>
      <form class="stack" onSubmit={send}>
        <h2 id={heading}>{title}</h2>
        {children}
        {confirm !== undefined && (
          <Field label={`Type ${confirm} to confirm`}>
            <input autocomplete="off" onInput={event => setTyped(event.currentTarget.value)} />
          </Field>
        )}
        {error && <Notice tone="bad">{error.message}</Notice>}
        <footer class="row">
          <button type="button" onClick={close}>
            {submit ? 'Cancel' : 'Close'}
          </button>
          {submit && (
            <button
              type="submit"
              class={confirm === undefined ? 'primary' : 'danger'}
              disabled={!isConfirmed}
              aria-busy={isBusy}
            >
              {submit}
            </button>
          )}
        </footer>
      </form>
    </dialog>
  )
}

interface ButtonProps {
  label: string
  /** The name for screen readers and tests, if several buttons have the same label: `Delete orders`. */
  name?: string
  icon?: IconName
  kind?: 'primary' | 'quiet'
}

/** A button that changes something, and the dialog that asks for the details. */
export function DialogButton({ label, name, icon, kind, ...dialog }: ButtonProps & DialogProps) {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <ChangeButton {...{ label, name, icon, kind }} onClick={() => setOpen(true)} />
      {isOpen && <Dialog {...dialog} onClose={() => setOpen(false)} />}
    </>
  )
}

/** A button that changes something at once. An error appears as a toast. */
export function ChangeButton({ label, name, icon, kind, onClick }: ButtonProps & { onClick(): unknown }) {
  const { isBusy, run } = useAction()
  if (session.value?.isReadOnly) return null
  const click = async () => {
    try {
      await onClick()
    } catch (error) {
      toast((error as Error).message, 'bad')
    }
  }
  return (
    <button
      type="button"
      class={kind}
      aria-label={name && visible(name)}
      aria-busy={isBusy}
      onClick={() => isBusy || run(click)}
    >
      {icon && <Icon name={icon} />}
      {label}
    </button>
  )
}

/** A label around one `input`, `select` or `textarea`. */
export function Field({
  label,
  hint,
  children,
}: {
  label: string
  hint?: ComponentChildren
  children: ComponentChildren
}) {
  return (
    <div class="field">
      {/* biome-ignore lint/a11y/noLabelWithoutControl: the control is among the children */}
      <label>
        <span>{label}</span>
        {children}
      </label>
      {hint && <small class="muted">{hint}</small>}
    </div>
  )
}

const lastToast = new Store<{ text: string; tone: 'good' | 'bad' } | undefined>(undefined)

/** Tells the outcome of an action for some seconds. */
export function toast(text: string, tone: 'good' | 'bad' = 'good'): void {
  const shown = { text, tone }
  lastToast.value = shown
  const hide = () => {
    if (lastToast.value === shown) lastToast.value = undefined
  }
  setTimeout(hide, tone === 'bad' ? 12_000 : 5_000)
}

export function Toasts() {
  const shown = useStore(lastToast)
  return (
    <div class="toasts" aria-live="polite">
      {shown && <Notice tone={shown.tone}>{shown.text}</Notice>}
    </div>
  )
}
