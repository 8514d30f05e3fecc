// SPDX-License-Identifier: GPL-2.0-or-later
// A form in steps, with a review and the progress of the task that it starts.
import { Button, Stepper } from '@mantine/core';
import { useState, type FormEvent, type ReactNode } from 'react';
import { t } from '../i18n';
import { Buttons, closeDialog, useSubmit } from './dialogs';
import { complaint, display, Doubt, Fields, resolve, type Field, type Values } from './Fields';
import { Facts } from './parts';
import { Notice } from './states';
import { FollowTask } from './tasks';

export interface Step {
  title: string;
  fields: Field[];
}

interface Props {
  steps: (typed: Values) => Step[];
  action: string;
  /** Shown below the review, such as the result of a dry run. */
  review?: (values: Values) => ReactNode;
  /** Returns the id of a task to follow, or nothing when all is done. */
  submit: (values: Values) => Promise<string | undefined>;
  success?: string;
  /** Shown when the task has succeeded. */
  after?: (result: unknown) => ReactNode;
  /** Called instead, and closes the dialog. */
  onDone?: (result: unknown, values: Values) => void;
  onChange?: (typed: Values) => void;
}

function Review({ fields, values }: { fields: Field[]; values: Values }) {
  const row = (field: Field): [string, ReactNode] => {
    const value = values[field.key];
    const warning = value && field.warn?.(value);
    return [
      field.label,
      value && (
        <>
          {display(field, value)} {warning && <Doubt>{warning}</Doubt>}
        </>
      ),
    ];
  };
  return <Facts rows={fields.map(row)} />;
}

function Steps({ steps, index, go }: { steps: Step[]; index: number; go: (to: number) => void }) {
  return (
    <Stepper active={index} size="xs" onStepClick={go} allowNextStepsSelect={false}>
      {[...steps.map((one) => one.title), t('Review')].map((title) => (
        <Stepper.Step key={title} label={title} />
      ))}
    </Stepper>
  );
}

export function Wizard(props: Props) {
  const { action, review, submit, success = '', after, onDone } = props;
  const [typed, setTyped] = useState<Values>({});
  const [index, setIndex] = useState(0);
  const [tried, setTried] = useState(false);
  const [task, setTask] = useState<string>();
  const { busy, error, run, clear } = useSubmit();
  const steps = props.steps(typed);
  const fields = steps.flatMap((one) => one.fields).filter((field) => !field.hidden);
  const values = resolve(fields, typed);
  if (task)
    return (
      <FollowTask
        id={task}
        success={success}
        onDone={onDone && ((result) => onDone(result, values))}
        onBack={() => setTask(undefined)}
      >
        {after}
      </FollowTask>
    );

  const step = steps[index];
  const go = (to: number) => {
    setIndex(to);
    setTried(false);
    clear();
  };
  const onSubmit = (event: FormEvent) => {
    event.preventDefault();
    if (step?.fields.some((field) => complaint(field, values))) setTried(true);
    else if (step) go(index + 1);
    else if (!busy) run(() => submit(values).then((id) => (id ? setTask(id) : closeDialog())));
  };
  const onChange = (next: Values) => {
    setTyped(next);
    props.onChange?.(next);
  };
  return (
    <form className="column" noValidate onSubmit={onSubmit}>
      <Steps steps={steps} index={index} go={go} />
      <div className="column wizard">
        {step && (
          <Fields
            key={index}
            fields={step.fields}
            typed={typed}
            showErrors={tried}
            onChange={onChange}
          />
        )}
        {!step && <Review fields={fields} values={values} />}
        {!step && review?.(values)}
        {error && <Notice>{error}</Notice>}
      </div>
      <Buttons>
        {index > 0 && (
          <Button variant="default" onClick={() => go(index - 1)}>
            {t('Back')}
          </Button>
        )}
        <Button key={step ? 'next' : 'finish'} autoFocus={!step} type="submit" loading={busy}>
          {step ? t('Next') : action}
        </Button>
      </Buttons>
    </form>
  );
}
